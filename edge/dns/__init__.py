"""The authoritative name server of the cluster's domain (docs/dns.md).

    main process   supervisor.py  sends a `DnsSnapshot` of zones, names and records.py several times a second
    DNS process    process.py -> transport.py -> responder.py -> wire.py, clients.py

The choice of a zone is in `edge.decide.routing.zone_choice`.
"""
