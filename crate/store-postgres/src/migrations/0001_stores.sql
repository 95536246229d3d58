CREATE TABLE remuda_stores (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    name text NOT NULL UNIQUE,
    -- Rises each time that the store is opened.
    fence bigint NOT NULL DEFAULT 0,
    -- The number of the last commit. It makes a repeated commit harmless, and reveals a database that has lost commits.
    commits bigint NOT NULL DEFAULT 0
) WITH (fillfactor = 50);

-- A table of its own, so that a renewal never waits for a commit.
CREATE TABLE remuda_leases (
    store bigint PRIMARY KEY REFERENCES remuda_stores ON DELETE CASCADE,
    process bigint NOT NULL,
    address text NOT NULL,
    fence bigint NOT NULL,
    expires_at timestamptz NOT NULL
) WITH (fillfactor = 50);

-- The running processes, so that one which loses the database knows of others.
CREATE TABLE remuda_processes (
    id bigint PRIMARY KEY,
    address text NOT NULL,
    expires_at timestamptz NOT NULL
) WITH (fillfactor = 50);

CREATE TABLE remuda_rows (
    store bigint NOT NULL,
    key bytea NOT NULL,
    value bytea NOT NULL,
    PRIMARY KEY (store, key)
) WITH (fillfactor = 90, autovacuum_vacuum_scale_factor = 0.02);

-- Most values are encrypted, and do not compress.
ALTER TABLE remuda_rows ALTER value SET STORAGE EXTERNAL;

-- Both settings can change while the server runs.
CREATE FUNCTION remuda_require_durability() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF current_setting('fsync') = 'off' THEN
        RAISE 'fsync is off, so a power loss can undo acknowledged commits. Set fsync = on';
    ELSIF current_setting('synchronous_commit') = 'off' THEN
        RAISE 'synchronous_commit is off, so a crash can undo acknowledged commits. Set synchronous_commit = on';
    END IF;
END $$;

-- Returns no row while another lease is valid.
CREATE FUNCTION remuda_acquire(wanted bigint, by_process bigint, at_address text, lease_ms bigint)
RETURNS TABLE (new_fence bigint, last_commit bigint) LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM remuda_leases WHERE store = wanted AND expires_at > clock_timestamp()) THEN
        RETURN;
    END IF;
    -- This waits for a commit of the previous owner that is under way.
    SELECT fence + 1, commits INTO new_fence, last_commit FROM remuda_stores WHERE id = wanted FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    INSERT INTO remuda_leases AS lease
    VALUES (wanted, by_process, at_address, new_fence, clock_timestamp() + lease_ms * interval '1 ms')
    ON CONFLICT (store) DO UPDATE
    SET process = excluded.process, address = excluded.address, fence = excluded.fence, expires_at = excluded.expires_at
    WHERE lease.expires_at <= clock_timestamp();
    IF FOUND THEN
        UPDATE remuda_stores SET fence = new_fence WHERE id = wanted;
        RETURN NEXT;
    END IF;
END $$;

-- Returns false, and changes nothing, unless the caller is still the store's writer. The root has no fence.
CREATE FUNCTION remuda_commit(
    target bigint, held_fence bigint, number bigint, put_keys bytea[], put_values bytea[], deleted_keys bytea[]
) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    PERFORM remuda_require_durability();
    UPDATE remuda_stores SET commits = number
    WHERE id = target AND (held_fence IS NULL OR fence = held_fence AND commits IN (number - 1, number));
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    IF cardinality(deleted_keys) > 0 THEN
        DELETE FROM remuda_rows WHERE store = target AND key = ANY (deleted_keys);
    END IF;
    INSERT INTO remuda_rows SELECT target, put.* FROM unnest(put_keys, put_values) AS put
    ON CONFLICT (store, key) DO UPDATE SET value = excluded.value;
    RETURN true;
END $$;
