"""`python -m edge.dns CHANNEL SOCKET...`: the DNS process, with the numbers of its open files."""

import sys

from edge.dns.process import serve
from edge.net.children import run_as_child

run_as_child(serve(*map(int, sys.argv[1:])))
