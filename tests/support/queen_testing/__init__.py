"""Brokers, clusters and other programs on loopback, for every Python suite and benchmark.

    with Processes() as processes:
        broker = Broker(processes, QUEEN_CLOCK="manual")
        cluster = Cluster(processes, 3, secure=True)

Both run $QUEEND. pytest finds this package through pytest.ini, and scripts through ../python.
"""

from .broker import Broker
from .cluster import Cluster
from .connection import LEVEL, LEVEL_HEADER, Connection, Json, StatusError
from .credentials import JWT_SECRET, token, write_certificate
from .processes import MIB, SOURCE, Processes, free_port
from .releases import broker_at_level_10, released_program
from .waiting import DEADLINE_S, FULL_SIZE, eventually

__all__ = ["Broker", "Cluster", "Connection", "Json", "Processes", "StatusError"]
__all__ += ["DEADLINE_S", "FULL_SIZE", "JWT_SECRET", "LEVEL", "LEVEL_HEADER", "MIB", "SOURCE"]
__all__ += ["broker_at_level_10", "released_program"]
__all__ += ["eventually", "free_port", "token", "write_certificate"]
