# The image of `edge`: `docker build --tag edge .`, or the same with podman or buildah. Dockerfile is a link to this
# file. It uses nothing that needs BuildKit. `make image` adds reproducible layers and writes an archive.
#
# BASE is any image with Python 3.14 or newer, its venv module and its ensurepip. Give a digest to pin it for good.
# EXTRA=tracing puts in what docs/monitoring.md needs.
ARG BASE=docker.io/library/python:3.14-slim-trixie

FROM ${BASE} AS build
ENV PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_NO_CACHE_DIR=1 PIP_ROOT_USER_ACTION=ignore PYTHONDONTWRITEBYTECODE=1
RUN python3 -m venv /tools && python3 -m venv --without-pip /opt/edge

# Every package is a wheel whose digest is in the lock file. If the file pip-ca.crt exists, pip trusts the
# certificates in it: some networks have an authority of their own. The brackets make the file optional.
ARG EXTRA=
COPY requirements.lock requirements-tracing.lock pip-ca.cr[t] /src/
RUN if [ -e /src/pip-ca.crt ]; then export PIP_CERT=/src/pip-ca.crt; fi; \
    /tools/bin/pip download --quiet --require-hashes --only-binary :all: --dest /wheels \
    -r "/src/requirements${EXTRA:+-$EXTRA}.lock"

# From here on without the network. `edge` takes of the wheels what it needs to run, and not what builds it.
COPY . /src/
RUN /tools/bin/pip install --quiet --no-index --find-links /wheels editables hatchling \
 && /tools/bin/pip wheel --quiet --no-index --no-deps --no-build-isolation --wheel-dir /wheels /src \
 && /tools/bin/pip --python /opt/edge/bin/python3 install --quiet --no-index --find-links /wheels --no-compile \
    "edge-coordinator${EXTRA:+[$EXTRA]}"

# Reproducible: byte code that holds no times, files that all have one. The argument is not called SOURCE_DATE_EPOCH,
# because buildah 1.41 and later refuse that name together with --timestamp.
ARG FILE_TIME_S=0
RUN export SOURCE_DATE_EPOCH="${FILE_TIME_S}" \
 && /opt/edge/bin/python3 /src/.ci/image_sbom.py /opt/edge/sbom.json \
 && /opt/edge/bin/python3 /src/.ci/image_trim.py /opt/edge

FROM ${BASE}
ARG VERSION=0.6.0
LABEL org.opencontainers.image.title="edge" \
      org.opencontainers.image.description="Coordinates CDN edge caches that serve live video" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}"
COPY --from=build /opt/edge /opt/edge
# The root may be read-only: all byte code is there, that of the standard library too. The user has no entry in
# /etc/passwd, so HOME is said here: libraries look there for files that need not be.
ENV HOME=/nonexistent \
    PATH=/opt/edge/bin:/usr/local/bin:/usr/bin:/bin \
    PYTHONDONTWRITEBYTECODE=1 \
    PYTHONPYCACHEPREFIX=/opt/edge/pycache
USER 65532:65532
EXPOSE 7700/udp 7701/tcp 7780/tcp
ENTRYPOINT ["edge"]
CMD ["run"]
