"""nginx as the cache in front of a node.

nginx serves cache hits. It sends misses to the worker processes, which fill them and give nginx
responses to store. Purges remove nginx's cache files, and its access log is the source of load and popularity.

nginx's configuration is in `templates`; server.conf.j2 follows a request. `protocol` has the names that both sides use.

The rest of the node knows this package only as an `edge.public.port.front.FrontCache`.
nginx's cache files are accessed in
threads; the access log, the flags and the included files are accessed in the event loop.
"""
