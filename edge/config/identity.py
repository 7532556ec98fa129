"""Section `identity`: signed member records, which prevent that a node takes the name of another."""

from typing import Literal

from edge.config.values import setting, settings_class


@settings_class
class IdentityConfig:
    """Signatures of member records. The Helm chart turns them on."""

    signatures: Literal["off", "verify", "require"] = setting(
        "off: records are neither signed nor checked. verify: sign, and refuse records that do not match the "
        "known key of their owner. require: refuse unsigned records too.",
        default="off",
    )
    file: str = setting(
        "File with this node's private key, PEM; created if it does not exist. Default: a new key at each "
        "start.",
        default="",
        max_length=1024,
        examples=["/var/lib/edge/identity.pem"],
    )
    pin_s: float = setting(
        "After a node has been unreachable for this long, a node with another key may take its name, seconds.",
        default=60,
        ge=1,
        le=86_400,
    )
