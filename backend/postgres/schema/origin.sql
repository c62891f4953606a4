-- The detection of restores and failovers. See functions.sql for the conventions.

-- origin_check notices that the database may have lost commits. It returns the last such event and its time, or NULLs.
--
-- A restore from a dump changes the id of the cluster, or that of the transaction which wrote the row of the table version.
-- pg_repack writes that row again too, but in the opposite order: a restore loads rows into the files of a table, and
-- maintenance fills new files before it gives them to the table.
--
-- A promotion of a replica, or a recovery to a point in time, changes the timeline. That counts even if commits had to wait
-- for a standby, because a different one may have been promoted. Where the timeline cannot be read, each start of a server
-- counts. With p_record, the function stores what it has found.
--
-- Hosted servers restrict some of the functions, so each has its own block.
CREATE OR REPLACE FUNCTION {{schema}}.origin_check(p_record boolean, OUT loss text, OUT lost_at timestamptz, OUT recent boolean)
LANGUAGE plpgsql SET search_path = pg_catalog SET jit = off AS $$
DECLARE
	found_now jsonb;
	stored    jsonb;
	restored  boolean;
BEGIN
	SELECT jsonb_build_object('row', v.xmin::text, 'table', v.tableoid::text) INTO found_now FROM {{schema}}.version v;
	BEGIN
		found_now := found_now || jsonb_build_object('cluster', (pg_control_system()).system_identifier::text);
	EXCEPTION WHEN OTHERS THEN
		NULL;
	END;
	IF NOT pg_is_in_recovery() THEN
		found_now := found_now || jsonb_build_object('started', date_part('epoch', pg_postmaster_start_time()));
		BEGIN
			-- The name of a file has the present timeline, whatever the position is.
			found_now := found_now || jsonb_build_object('timeline', left(pg_walfile_name('0/1'), 8));
		EXCEPTION WHEN OTHERS THEN
			NULL;
		END;
	END IF;
	SELECT f.origin INTO stored FROM {{schema}}.forgotten f;
	restored := stored->'row' <> found_now->'row';
	IF restored AND stored->'table' = found_now->'table' THEN
		-- The table and its indexes must have received their files after the row was written. GRANT changes only the entry
		-- of the table, and REINDEX only those of the indexes. VACUUM FULL keeps the row's xmin, but moves relfrozenxid past it.
		SELECT NOT bool_and(c.relfilenode <> c.oid AND age(c.relfrozenxid) >= age(v.xmin) AND age(c.xmin) >= 0
			AND (age(c.xmin), v.cmin::text::bigint) <= (age(v.xmin), c.cmin::text::bigint)) INTO restored
		FROM {{schema}}.version v JOIN pg_class c
			ON c.oid = ANY (v.tableoid || ARRAY(SELECT i.indexrelid FROM pg_index i WHERE i.indrelid = v.tableoid));
	END IF;
	IF restored OR stored->'cluster' <> found_now->'cluster' THEN
		found_now := found_now || jsonb_build_object('loss', 'restore', 'lost_at', now());
	ELSIF coalesce(stored->'timeline' <> found_now->'timeline', stored->'started' <> found_now->'started') THEN
		BEGIN
			-- A checkpoint on the new timeline has begun after the promotion. Its time is rounded down to a second.
			SELECT c.checkpoint_time + interval '1 second' INTO lost_at FROM pg_control_checkpoint() c
			WHERE stored->'timeline' <> found_now->'timeline' AND upper(lpad(to_hex(c.timeline_id), 8, '0')) = found_now->>'timeline';
		EXCEPTION WHEN OTHERS THEN
			NULL;
		END;
		found_now := found_now || jsonb_build_object('loss', 'failover', 'lost_at', least(now(), lost_at));
	END IF;
	found_now := coalesce(stored, '{}') || found_now;
	IF p_record AND found_now IS DISTINCT FROM stored THEN
		UPDATE {{schema}}.forgotten SET origin = found_now WHERE EXISTS (SELECT FROM {{schema}}.forgotten FOR UPDATE SKIP LOCKED);
	END IF;
	loss := found_now->>'loss'; lost_at := found_now->>'lost_at'; recent := lost_at > now() - interval '1 hour';
END $$;
