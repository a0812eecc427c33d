-- Queen's outbox and inbox, schema version 1, for PostgreSQL 13 or later.
-- The script is one statement, so it applies entirely or not at all. Running it again changes nothing.
DO $install$
BEGIN
  -- Several instances of an application may migrate at once.
  PERFORM pg_advisory_xact_lock(hashtextextended('queen schema', 0));

  -- CREATE SCHEMA IF NOT EXISTS needs a privilege on the database even if the schema exists.
  IF to_regnamespace($name$"queen"$name$) IS NULL THEN
    CREATE SCHEMA IF NOT EXISTS "queen";
  END IF;

  CREATE TABLE IF NOT EXISTS "queen".meta (
    singleton boolean PRIMARY KEY DEFAULT true CHECK (singleton),
    version integer NOT NULL,
    id uuid NOT NULL DEFAULT gen_random_uuid()
  );
  IF EXISTS (SELECT FROM "queen".meta WHERE version >= 1) THEN
    RETURN;
  END IF;
  INSERT INTO "queen".meta (version) VALUES (1);

  CREATE TABLE "queen".outbox (
    -- With a larger cache, a later push could get a lower id.
    id bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY,
    uid uuid NOT NULL DEFAULT gen_random_uuid(),
    queue text NOT NULL,
    partition text NOT NULL DEFAULT 'Default',
    payload json NOT NULL,
    headers json,
    transaction_id text,
    created_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    -- Lets the relay bound a batch without reading the payloads that do not fit.
    bytes integer GENERATED ALWAYS AS (
      octet_length(queue) + octet_length(partition) + octet_length(payload::text)
      + coalesce(octet_length(headers::text), 0) + coalesce(octet_length(transaction_id), 0)
    ) STORED CONSTRAINT row_at_most_2_mib CHECK (bytes <= 2097152)
  ) WITH (
    autovacuum_vacuum_threshold = 1000,
    autovacuum_vacuum_scale_factor = 0,
    -- Truncation takes a lock that blocks the application's pushes.
    vacuum_truncate = false
  );

  CREATE TABLE "queen".outbox_rejected (
    -- Not unique, because a promoted standby can allocate an id again.
    id bigint NOT NULL,
    uid uuid NOT NULL,
    queue text NOT NULL,
    partition text NOT NULL,
    payload json NOT NULL,
    headers json,
    transaction_id text,
    created_at timestamptz NOT NULL,
    error text NOT NULL,
    rejected_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (id, uid)
  );

  CREATE TABLE "queen".inbox (
    key text PRIMARY KEY,
    result json,
    created_at timestamptz NOT NULL DEFAULT now()
  );
  CREATE INDEX ON "queen".inbox (created_at);

  CREATE VIEW "queen".outbox_status AS
  SELECT count(*) AS waiting_rows,
    clock_timestamp() - min(created_at) AS oldest_row_age,
    (SELECT count(*) FROM "queen".outbox_rejected) AS rejected_rows,
    (SELECT clock_timestamp() - min(xact_start) FROM pg_stat_activity
      WHERE datname = current_database() AND backend_type = 'client backend'
        AND pid <> pg_backend_pid()) AS oldest_transaction_age
  FROM "queen".outbox;

  CREATE FUNCTION "queen".push(
    queue text,
    payload json,
    partition text DEFAULT 'Default',
    headers json DEFAULT NULL,
    transaction_id text DEFAULT NULL,
    serialize boolean DEFAULT false
  ) RETURNS uuid LANGUAGE plpgsql AS $push$
  DECLARE
    new_uid uuid := gen_random_uuid();
    problem text;
  BEGIN
    problem := CASE
      WHEN coalesce(queue, '') = '' THEN 'queue must not be empty'
      WHEN coalesce(partition, '') = '' THEN 'partition must not be empty'
      WHEN transaction_id = '' THEN 'transaction_id must not be empty'
      WHEN payload IS NULL THEN 'payload must not be NULL; pass ''null'' for the JSON value'
      WHEN octet_length(payload::text) > 1048576 THEN 'payload exceeds 1 MiB'
      WHEN json_typeof(headers) <> 'object' THEN 'headers must be a JSON object'
      WHEN serialize IS NULL THEN 'serialize must be true or false'
    END;
    IF problem IS NULL AND headers IS NOT NULL THEN
      SELECT min('header ' || to_json(left(key, 80))::text || CASE
        WHEN key !~ '^[a-z0-9._-]+$' OR length(key) > 64
          THEN ' must have a name of 1 to 64 of the characters a-z 0-9 . _ -'
        WHEN starts_with(key, 'queen-') THEN ' has the reserved prefix queen-'
        WHEN json_typeof(value) <> 'string' THEN ' must have a string value'
      END) INTO problem FROM json_each(headers);
    END IF;
    IF problem IS NOT NULL THEN
      RAISE invalid_parameter_value USING MESSAGE = 'cannot push: ' || problem;
    END IF;

    IF serialize THEN
      PERFORM pg_advisory_xact_lock(hashtextextended(partition, hashtextextended(queue, 0)));
    END IF;
    -- Without RETURNING, the caller needs only the INSERT privilege.
    INSERT INTO "queen".outbox (uid, queue, partition, payload, headers, transaction_id)
    VALUES (new_uid, queue, partition, payload, headers, transaction_id);
    RETURN new_uid;
  END
  $push$;
END
$install$;
