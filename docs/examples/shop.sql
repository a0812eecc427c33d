-- The shop's tables. `queenctl postgres schema` prints those of the outbox and the inbox.
CREATE TABLE orders (id text PRIMARY KEY, item text NOT NULL, cents integer NOT NULL);

-- The read model has one row per event, so applying an event twice would show.
CREATE TABLE order_history (
  order_id text NOT NULL,
  status text NOT NULL,
  position bigint GENERATED ALWAYS AS IDENTITY,
  PRIMARY KEY (order_id, position)
);
