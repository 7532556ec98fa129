"""Creates, stores, renews and carries out the orders that `edge.decide.orders` explains.

`events` accepts them and calls their subscribers, and `store` writes them to disk. Each other file serves one kind.
"""
