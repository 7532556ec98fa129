"""`python -m edge.nginx.workers CHANNEL LISTENER EPOCH`: a worker process, with the numbers of its open files."""

import gc
import signal
import sys

import uvloop

from edge.net.event_loop import EventLoop
from edge.nginx.workers.worker import Files, run_worker

# These may go to all processes of a terminal or a service. A worker ends with the main process, after the drain.
for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
    signal.signal(number, signal.SIG_IGN)
gc.freeze()
gc.set_threshold(50_000)  # a burst of requests creates many objects, and no cycles
uvloop.run(run_worker(Files(*map(int, sys.argv[1:]))), loop_factory=EventLoop)
