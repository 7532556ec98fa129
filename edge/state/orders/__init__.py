"""The tables of orders: durable events, purges and revocations. `edge.decide.orders` explains them."""
