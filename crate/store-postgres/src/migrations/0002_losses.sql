ALTER TABLE remuda_stores
    -- The number of the last commit when the store was last opened.
    ADD opened_at bigint,
    -- The size of the rows. It lacks those from before this migration until the store is measured.
    ADD bytes bigint NOT NULL DEFAULT 0,
    ADD is_measured boolean NOT NULL DEFAULT false;
ALTER TABLE remuda_stores ALTER is_measured SET DEFAULT true;

ALTER TABLE remuda_processes
    -- The value of remuda_server() that the row belongs to.
    ADD server text,
    -- The number of the process's last renewal.
    ADD renewal bigint NOT NULL DEFAULT 0,
    -- The process ran before the server changed, and has not compared its commits with this server yet.
    ADD is_awaited boolean NOT NULL DEFAULT false,
    -- Another process has seen that this server lacks commits.
    ADD is_suspect boolean NOT NULL DEFAULT false;

-- The stores that have lost acknowledged commits. A store may be missing altogether.
CREATE TABLE remuda_losses (name text PRIMARY KEY, cause text NOT NULL);

-- The stores that were removed on purpose.
CREATE TABLE remuda_removals (name text PRIMARY KEY);

-- Changes with each restart, promotion and restore.
CREATE FUNCTION remuda_server() RETURNS text LANGUAGE sql STABLE AS $$
    SELECT extract(epoch FROM pg_postmaster_start_time())::text || '/' || 'remuda_stores'::regclass::oid::text
$$;

-- A row with PostgreSQL's header and its entry in the index.
CREATE FUNCTION remuda_row_bytes(key bytea, value bytea) RETURNS bigint LANGUAGE sql IMMUTABLE AS $$
    SELECT 2::bigint * octet_length(key) + octet_length(value) + 72
$$;

-- Records a loss, and ends the store's lease. The next owner learns of the loss.
CREATE FUNCTION remuda_record_loss(lost text, why text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO remuda_losses VALUES (lost, why) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        UPDATE remuda_stores SET fence = fence + 1 WHERE name = lost;
        DELETE FROM remuda_leases WHERE store = (SELECT id FROM remuda_stores WHERE name = lost);
    END IF;
END $$;

-- Compares a store with the commits that a process has seen. Returns whether some are lost.
CREATE FUNCTION remuda_compare(wanted text, seen_id bigint, seen_fence bigint, seen_commits bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    kept bigint;
BEGIN
    -- A later owner may have continued from too early a commit, and passed the number since.
    SELECT CASE WHEN fence > seen_fence THEN least(commits, opened_at) ELSE commits END INTO kept
    FROM remuda_stores WHERE id = seen_id AND name = wanted;
    IF kept >= seen_commits OR kept IS NULL AND EXISTS (SELECT FROM remuda_removals WHERE name = wanted) THEN
        RETURN false;
    END IF;
    PERFORM remuda_record_loss(
        wanted, format('PostgreSQL went back, and kept %s of %s acknowledged commits', coalesce(kept, 0), seen_commits)
    );
    RETURN true;
END $$;

-- Announces a process that has compared its commits with this server. Returns whether its own renewals went back.
CREATE FUNCTION remuda_join(compared text, me bigint, at_address text, last_renewal bigint, lease_ms bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    lease interval := lease_ms * interval '1 ms';
    went_back boolean;
BEGIN
    IF compared <> remuda_server() THEN
        RAISE 'the server has changed again';
    END IF;
    -- The key is "remudaj" in ASCII.
    PERFORM pg_advisory_xact_lock(x'72656d7564616a'::bigint);
    went_back := last_renewal > coalesce((SELECT renewal FROM remuda_processes WHERE id = me), 0);
    -- The first process to arrive gives the others one lease to do the same.
    UPDATE remuda_processes SET server = compared, is_awaited = true, expires_at = clock_timestamp() + lease
    WHERE server <> compared
        AND expires_at > (SELECT max(expires_at) FROM remuda_processes WHERE server <> compared) - lease;
    DELETE FROM remuda_processes WHERE server <> compared;
    UPDATE remuda_processes SET is_suspect = true WHERE went_back AND is_awaited;
    DELETE FROM remuda_processes WHERE id = me;
    INSERT INTO remuda_processes VALUES (me, at_address, clock_timestamp() + lease, compared, last_renewal);
    RETURN went_back;
END $$;

-- After the database went back, nobody can vouch for the stores of a process that has not returned.
CREATE FUNCTION remuda_record_orphans() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM remuda_record_loss(name, 'PostgreSQL went back, and the node that was writing has not returned')
    FROM remuda_stores JOIN remuda_leases ON store = id
    WHERE process = ANY (ARRAY(SELECT id FROM remuda_processes WHERE is_suspect AND expires_at <= clock_timestamp()))
    ORDER BY name;
END $$;

-- Returns no row while another lease is valid, or while a process may still report lost commits.
CREATE OR REPLACE FUNCTION remuda_acquire(wanted bigint, by_process bigint, at_address text, lease_ms bigint)
RETURNS TABLE (new_fence bigint, last_commit bigint) LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM remuda_leases WHERE store = wanted AND expires_at > clock_timestamp()) OR EXISTS (
        SELECT FROM remuda_processes WHERE server <> remuda_server() OR is_awaited AND expires_at > clock_timestamp()
    ) THEN
        RETURN;
    END IF;
    PERFORM remuda_record_orphans();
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
        UPDATE remuda_stores SET fence = new_fence, opened_at = last_commit WHERE id = wanted;
        RETURN NEXT;
    END IF;
END $$;

-- Returns false, and changes nothing, unless the caller is still the store's writer. The root has no fence.
CREATE OR REPLACE FUNCTION remuda_commit(
    target bigint, held_fence bigint, number bigint, put_keys bytea[], put_values bytea[], deleted_keys bytea[]
) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    PERFORM remuda_require_durability();
    PERFORM FROM remuda_stores
    WHERE id = target AND (held_fence IS NULL OR fence = held_fence AND commits IN (number - 1, number))
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    UPDATE remuda_stores SET commits = number, bytes = bytes
        + (SELECT coalesce(sum(remuda_row_bytes(k, v)), 0) FROM unnest(put_keys, put_values) AS put (k, v))
        - (SELECT coalesce(sum(remuda_row_bytes(key, value)), 0) FROM remuda_rows
           WHERE store = target AND key = ANY (put_keys || deleted_keys))
    WHERE id = target;
    IF cardinality(deleted_keys) > 0 THEN
        DELETE FROM remuda_rows WHERE store = target AND key = ANY (deleted_keys);
    END IF;
    INSERT INTO remuda_rows SELECT target, put.* FROM unnest(put_keys, put_values) AS put
    ON CONFLICT (store, key) DO UPDATE SET value = excluded.value;
    RETURN true;
END $$;
