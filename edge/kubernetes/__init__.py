"""Kubernetes from inside a pod: the pods behind the headless Service, their zones, deleted pods, Events, orders.

Serving and gossip do not depend on this package: both continue if the API server does not answer. Importing the client
library takes 0.2 s and 25 MB, so it is imported only if discovery is on.
"""
