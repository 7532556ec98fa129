"""Reports of runs: report.json, an HTML page with plots, and the comparison of two runs."""
