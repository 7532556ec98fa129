"""`python -m edge.nginx.workers NUMBER…`: a worker, with the numbers of its open `WorkerFiles`."""

import sys

from edge.net.children import run_as_child
from edge.nginx.workers.worker import WorkerFiles, run_worker

run_as_child(run_worker(WorkerFiles.of([*map(int, sys.argv[1:])])))
