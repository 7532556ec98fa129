"""Judges the certificates of servers."""

import ssl
import time

from edge.doctor.report import Diagnosis, Level, duration
from edge.doctor.transport import NoReplyError, Reply
from edge.doctor.urls import origin_of

SOON_S = 14 * 86_400  # or a quarter of its lifetime, if that is less: some last only for days
_FILES = "public.tls_cert_file, tls_cert_file of the service, or the certificate of the proxy in front"
_RENEW = f"Renew it: {_FILES}."
_WRONG_NAME = ("is for another name", f"Use one that has this host ({_FILES}), or correct public.advertise.")
_BY_VERIFY_CODE = {  # X509_V_ERR_… of OpenSSL
    9: ("is not valid yet", "Check the clocks of this machine and of the certificate's issuer."),
    10: ("has expired", _RENEW),
    62: _WRONG_NAME,
    64: _WRONG_NAME,
}


def report_refused(report: Diagnosis, url: str, error: NoReplyError) -> None:
    """Say why a certificate was refused."""
    untrusted = (
        f"is not trusted ({error})",
        f"Put the intermediate certificates after it ({_FILES}). For an authority of your own, pass --ca FILE.",
    )
    fault, remedy = _BY_VERIFY_CODE.get(error.verify_code, untrusted)
    report.add("problem", "certificates", f"The certificate of {origin_of(url)} {fault}.", remedy)


def check_expiry(report: Diagnosis, reply: Reply) -> None:
    """Warn of a valid certificate that expires soon."""
    try:
        begins, ends = (
            ssl.cert_time_to_seconds(reply.certificate[name]) for name in ("notBefore", "notAfter")
        )
    except KeyError, ValueError:
        return
    check_dates(report, origin_of(reply.url), begins, ends, "warning")


def check_dates(report: Diagnosis, whose: str, begins: float, ends: float, level: Level) -> None:
    """Report a certificate that expires soon, at a level."""
    left_s = ends - time.time()
    if left_s < min(SOON_S, (ends - begins) / 4):
        when = f"expires in {duration(left_s)}" if left_s > 0 else "has expired"
        report.add(level, "certificates", f"The certificate of {whose} {when}.", _RENEW, cause=whose)
    else:
        trust = "All are trusted, and none" if level == "warning" else "None"
        report.add("ok", "certificates", f"{trust} expires soon.")
