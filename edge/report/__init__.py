"""`edge report`: what nodes record of viewers and faults, and how one node makes a report of it.

A node writes with `recorder`, `store` and `file`, gives `copies` to other members, and reads with `answers`.
`collector` asks all members, and a `draft` adds their answers up with `figures`, `presence` and `timeline`. The
command shows the result with `sections` and `page`.
"""
