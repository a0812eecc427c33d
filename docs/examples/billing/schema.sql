-- The tables of the billing application; see ../../billing-tutorial.md.
CREATE TABLE orders (id text PRIMARY KEY, customer text NOT NULL, cents integer NOT NULL);
CREATE TABLE payouts (id text PRIMARY KEY, paid boolean NOT NULL DEFAULT false);

-- No constraint prevents a second entry for an order. The inbox does.
CREATE TABLE ledger (
  entry serial PRIMARY KEY,
  order_id text NOT NULL REFERENCES orders,
  cents integer NOT NULL,
  payout text REFERENCES payouts
);

-- Assigns the new entries to a payout, and returns all unpaid payouts. A repeat assigns nothing,
-- because the provider may have transferred the first amount already.
CREATE FUNCTION collect_payouts(new_id text) RETURNS SETOF json LANGUAGE sql AS $$
  WITH created AS (INSERT INTO payouts VALUES (new_id) ON CONFLICT DO NOTHING RETURNING id)
  UPDATE ledger SET payout = created.id FROM created WHERE payout IS NULL;

  SELECT json_build_object('id', id, 'cents', sum(cents))
  FROM payouts JOIN ledger ON payout = id WHERE NOT paid GROUP BY id ORDER BY id;
$$;
