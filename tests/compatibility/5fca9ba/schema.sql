-- Queen's outbox and inbox, schema version 1, for PostgreSQL 13 or later.
-- The script is one statement, so it applies entirely or not at all. Running it again changes nothing.
-- It upgrades an existing schema in place. The version changes only if earlier relays and SDKs could not use it.
DO $install$
DECLARE
  grantee text;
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
  IF EXISTS (SELECT FROM "queen".meta WHERE version > 1) THEN
    RETURN;
  END IF;
  -- A database made from a schema-only dump has the tables, but not this row.
  IF NOT EXISTS (SELECT FROM "queen".meta) THEN
    INSERT INTO "queen".meta (version) VALUES (1);
  END IF;

  CREATE TABLE IF NOT EXISTS "queen".outbox (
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

  CREATE TABLE IF NOT EXISTS "queen".outbox_rejected (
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

  CREATE TABLE IF NOT EXISTS "queen".inbox (
    key text PRIMARY KEY,
    result json,
    created_at timestamptz NOT NULL DEFAULT now()
  );
  -- CREATE INDEX IF NOT EXISTS would lock the table even if the index exists.
  IF to_regclass($name$"queen".inbox_created_at_idx$name$) IS NULL THEN
    CREATE INDEX inbox_created_at_idx ON "queen".inbox (created_at);
  END IF;

  IF to_regclass($name$"queen".outbox_status$name$) IS NULL THEN
    CREATE VIEW "queen".outbox_status AS
    SELECT count(*) AS waiting_rows,
      clock_timestamp() - min(created_at) AS oldest_row_age,
      (SELECT count(*) FROM "queen".outbox_rejected) AS rejected_rows,
      (SELECT clock_timestamp() - min(xact_start) FROM pg_stat_activity
        WHERE datname = current_database() AND backend_type = 'client backend'
          AND pid <> pg_backend_pid()) AS oldest_transaction_age
    FROM "queen".outbox;
  END IF;

  -- Pushes queue up behind a waiting ALTER TABLE, so it waits only briefly and then tries again.
  FOR attempt IN 1..120 LOOP
    EXIT WHEN (
      SELECT count(*) = 2 FROM pg_attribute WHERE attname = 'queue_options' AND attrelid IN (
        $name$"queen".outbox$name$::regclass, $name$"queen".outbox_rejected$name$::regclass));
    DECLARE
      previous_timeout text := current_setting('lock_timeout');
    BEGIN
      SET LOCAL lock_timeout = '250ms';
      ALTER TABLE "queen".outbox ADD IF NOT EXISTS queue_options json;
      ALTER TABLE "queen".outbox_rejected ADD IF NOT EXISTS queue_options json;
      PERFORM set_config('lock_timeout', previous_timeout, true);
    EXCEPTION WHEN lock_not_available THEN
      IF attempt = 120 THEN
        RAISE lock_not_available USING MESSAGE =
          'cannot upgrade the outbox while a long transaction or a dump uses it; run the script again afterwards';
      END IF;
      PERFORM pg_sleep(0.25);
    END;
  END LOOP;

  IF to_regproc($name$"queen".enqueue$name$) IS NOT NULL AND to_regproc($name$"queen".push$name$) IS NOT NULL THEN
    RETURN;
  END IF;

  CREATE OR REPLACE FUNCTION "queen".enqueue(
    queue text,
    payload json,
    partition text DEFAULT 'Default',
    headers json DEFAULT NULL,
    transaction_id text DEFAULT NULL,
    serialize boolean DEFAULT false,
    delay interval DEFAULT NULL,
    queue_options json DEFAULT NULL
  ) RETURNS uuid LANGUAGE plpgsql AS $enqueue$
  DECLARE
    -- The ending tells an inbox that this transactionId belongs to one row only.
    new_uid uuid := left(gen_random_uuid()::text, 28) || '6f626f78';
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
      WHEN delay < interval '0' THEN 'delay must not be negative'
      WHEN delay IS NOT NULL AND transaction_id LIKE '%/%'
        THEN 'the transaction_id of a delayed push must not contain "/"'
      WHEN json_typeof(queue_options) <> 'object' THEN 'queue_options must be a JSON object'
      WHEN octet_length(queue_options::text) > 4096 THEN 'queue_options exceeds 4 KiB'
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

    -- A relay that knows no delays would ignore a column and publish early. It cannot publish this reserved header.
    IF delay IS NOT NULL THEN
      headers := coalesce(headers::jsonb, '{}') || jsonb_build_object(
        'queen-deliver-at', ceil(extract(epoch FROM clock_timestamp() + delay) * 1000)::bigint::text);
    END IF;

    IF serialize THEN
      PERFORM pg_advisory_xact_lock(hashtextextended(partition, hashtextextended(queue, 0)));
    END IF;
    -- Without RETURNING, the caller needs only the INSERT privilege.
    INSERT INTO "queen".outbox (uid, queue, partition, payload, headers, transaction_id, queue_options)
    VALUES (new_uid, queue, partition, payload, headers, transaction_id, queue_options);
    RETURN new_uid;
  END
  $enqueue$;

  CREATE OR REPLACE FUNCTION "queen".push(
    queue text,
    payload json,
    partition text DEFAULT 'Default',
    headers json DEFAULT NULL,
    transaction_id text DEFAULT NULL,
    serialize boolean DEFAULT false
  ) RETURNS uuid LANGUAGE plpgsql AS $push$
  DECLARE
    -- The SDKs pass a queue's options in this setting, so that one statement works before and after an upgrade.
    queue_options json := nullif(current_setting('queen.queue_options', true), '');
  BEGIN
    IF queue_options IS NOT NULL THEN
      PERFORM set_config('queen.queue_options', '', true);
    END IF;
    RETURN "queen".enqueue(queue, payload, partition, headers, transaction_id, serialize, NULL, queue_options);
  END
  $push$;

  -- Every role that may call push needs enqueue, also where new functions are private by default.
  FOR grantee IN
    SELECT CASE acl.grantee WHEN 0 THEN 'PUBLIC' ELSE acl.grantee::regrole::text END
    FROM pg_proc, aclexplode(coalesce(proacl, acldefault('f', proowner))) acl
    WHERE pg_proc.oid = $name$"queen".push(text, json, text, json, text, boolean)$name$::regprocedure
  LOOP
    EXECUTE $grant$GRANT EXECUTE ON FUNCTION "queen".enqueue TO $grant$ || grantee;
  END LOOP;
END
$install$;
