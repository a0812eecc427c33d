"""Drivers, brokers and the proxy, as the scenarios use them."""
