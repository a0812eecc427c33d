"""Shortcuts for the rows and headers of responses, and for acks."""

from contextlib import closing
from datetime import datetime, timedelta


def column(rows, field):
    return [row[field] for row in rows]


def values(row, fields):
    return [row.get(field) for field in fields.split()]


def millis_between(start, end):
    return (datetime.fromisoformat(end) - datetime.fromisoformat(start)) / timedelta(milliseconds=1)


def ack(node, message, status="completed", **fields):
    names = "transactionId", "partitionId", "leaseId", "consumerGroup"
    return node.api("ack", {name: message[name] for name in names} | {"status": status} | fields)


def response_headers(node, path, headers=(), body=None):
    with closing(node.connect()) as connection:
        connection.headers.update(headers)
        connection.send(path, body)
        response = connection.http.getresponse()
        assert response.status == 200, response.read()
        return response.headers
