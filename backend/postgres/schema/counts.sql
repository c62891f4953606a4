-- The keys of rate limits. See functions.sql for the conventions. No other function uses the table
-- rate_tally, because grants that were written for an earlier revision may lack it.

-- rate_tally_count applies backend.Count.Apply to each key; see countArguments in count.go. For each key, it
-- returns four numbers: the calls counted, and the tally after that, in microseconds.
--
-- It reads a row without a lock, so a refusal writes nothing. If the row changes before the write, it locks
-- the row and decides again. Set-based statements would nearly double the cost of a single key.
CREATE OR REPLACE FUNCTION {{schema}}.rate_tally_count(p_keys text[], p_numbers bigint[], p_durable boolean) RETURNS bigint[]
LANGUAGE plpgsql SET search_path = pg_catalog SET enable_seqscan = off AS $$
DECLARE
	-- An assignment costs less than PERFORM.
	durability text := set_config('synchronous_commit', CASE WHEN p_durable THEN 'on' ELSE 'off' END, true);
	results    bigint[];
	i          integer := 0; -- the numbers of the key follow this place
	v_key      text;
	place      tid;          -- NULL if the key has no row
	version    xid;
	v_used     bigint;
	v_since    bigint;
	v_forget   bigint;
	v_remove   bigint;
	v_left     bigint;
	t          bigint;
	elapsed    bigint;       -- nanoseconds
	room       bigint;
	counted    bigint;
BEGIN
	-- Such a user keeps its counts in notes, so even an answer that needs no write would be wrong.
	IF NOT (has_table_privilege('{{schema}}.rate_tally'::regclass, 'INSERT') AND has_table_privilege('{{schema}}.rate_tally'::regclass, 'UPDATE')) THEN
		RAISE insufficient_privilege USING MESSAGE = 'permission denied for table rate_tally';
	END IF;
	FOREACH v_key IN ARRAY p_keys LOOP
		SELECT ctid, xmin, used, since, forget_at, remove_at INTO place, version, v_used, v_since, v_forget, v_remove
		FROM {{schema}}.rate_tally WHERE key = v_key;
		LOOP
			-- The clock is read after the row, so a row is ahead of it only if it was set back.
			t := (date_part('epoch', clock_timestamp()) * 1000000)::bigint;
			IF place IS NOT NULL THEN
				v_left := v_forget - greatest(t, v_since);
				elapsed := greatest(t - v_since, 0) * 1000;
				v_used := v_used - elapsed / p_numbers[i + 3];
				elapsed := elapsed % p_numbers[i + 3];
			END IF;
			IF place IS NULL OR v_used <= 0 OR v_left <= 0 THEN
				v_used := 0; elapsed := 0; v_left := 0;
			END IF;
			room := p_numbers[i + 4] + (p_numbers[i + 5] + elapsed) / p_numbers[i + 3] - v_used;
			counted := CASE WHEN room < 0 THEN 0 ELSE greatest(-v_used, least(p_numbers[i + 1], room - room % p_numbers[i + 2])) END;
			EXIT WHEN counted = 0 AND (v_since > t) IS NOT TRUE;
			v_used := v_used + counted;
			v_left := CASE WHEN counted > 0 THEN (v_used * p_numbers[i + 3] - elapsed + 999) / 1000 ELSE v_left END;
			v_remove := CASE WHEN v_remove - t - v_left BETWEEN 0 AND 60000000 + v_left / 8 THEN v_remove
				ELSE t + v_left + 60000000 + v_left / 8 END;
			IF place IS NULL THEN
				INSERT INTO {{schema}}.rate_tally VALUES (v_key, v_used, t, t + v_left, v_remove) ON CONFLICT DO NOTHING;
			ELSE -- a second lookup of the key would again visit each version that a backup keeps
				UPDATE {{schema}}.rate_tally SET used = v_used, since = t - elapsed / 1000, forget_at = t + v_left, remove_at = v_remove
				WHERE ctid = place AND xmin = version;
			END IF;
			EXIT WHEN FOUND;
			SELECT ctid, xmin, used, since, forget_at, remove_at INTO place, version, v_used, v_since, v_forget, v_remove
			FROM {{schema}}.rate_tally WHERE key = v_key FOR NO KEY UPDATE;
		END LOOP;
		results := results || ARRAY[counted, v_used, elapsed / 1000, v_left];
		i := i + 5;
	END LOOP;
	RETURN results;
END $$;

-- rate_tally_sweep removes up to p_limit keys that are forgotten, and returns whether there may be more.
-- It waits for no lock.
CREATE OR REPLACE FUNCTION {{schema}}.rate_tally_sweep(p_limit integer) RETURNS boolean LANGUAGE plpgsql
SET search_path = pg_catalog SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
	t   bigint := (date_part('epoch', clock_timestamp()) * 1000000)::bigint;
	due text[];
BEGIN
	IF NOT (SELECT bool_and(has_table_privilege('{{schema}}.rate_tally', p)) FROM unnest('{SELECT,UPDATE,DELETE}'::text[]) p) THEN
		RETURN false;
	END IF;
	PERFORM set_config('synchronous_commit', 'off', true);
	due := ARRAY(SELECT r.key FROM {{schema}}.rate_tally r WHERE r.remove_at <= t ORDER BY r.remove_at LIMIT p_limit FOR UPDATE SKIP LOCKED);
	DELETE FROM {{schema}}.rate_tally r WHERE r.key = ANY (due);
	RETURN cardinality(due) = p_limit;
END $$;
