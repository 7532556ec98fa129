"""`python -m edge.nginx.workers CHANNEL LISTENER EPOCH WRITES`: a worker, with the numbers of its open files."""

import sys

from edge.net.children import run_as_child
from edge.nginx.workers.worker import Files, run_worker

run_as_child(run_worker(Files(*map(int, sys.argv[1:]))))
