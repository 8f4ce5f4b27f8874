-- Prints a PostgreSQL database as a backup of Coracle, with its types, defaults, indexes, references and counters:
--
--     psql -Xf from-postgres.sql shop >shop.backup && coracle restore shop.backup
--
--     -v timezone=Europe/Berlin        the zone of the times that have none
--     -v schema=sales                  only this schema, whose name is then left out of the collections' names
--     -v tables=orders,audit.log       only these tables
--     -v max_document_bytes=4000000    the nodes' --max-document-bytes, if you have changed it
--     -v allow_duplicates=users.adults the unique indexes that may be lost, as the script names them
--
-- Standard error lists what is converted, and what is left behind. docs/reference/postgresql.md has the rules.
-- Steps 1 to 7 make a plan and check it, step 8 reports it, and step 9 prints the backup.

\set QUIET on
\set ON_ERROR_STOP on
\set VERBOSITY terse
\encoding UTF8

\if :{?timezone} \else \set timezone '' \endif
\if :{?schema} \else \set schema '' \endif
\if :{?tables} \else \set tables '' \endif
\if :{?allow_duplicates} \else \set allow_duplicates '' \endif
\if :{?max_document_bytes} \else \set max_document_bytes 1048576 \endif

BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY;
SET LOCAL row_security = off; -- a query then fails, instead of hiding rows
SET LOCAL search_path = pg_catalog;
SET LOCAL standard_conforming_strings = on;
SET LOCAL quote_all_identifiers = off;
SET LOCAL datestyle = ISO;
SET LOCAL intervalstyle = iso_8601;
SET LOCAL bytea_output = hex;
SET LOCAL extra_float_digits = 3; -- the shortest digits that read back equal
SET LOCAL jit = off;

-- A role or a hosted server may limit the time of a session. Not every version has each of these settings.
SET LOCAL statement_timeout = 0;
SELECT count(set_config(name, '0', true)) AS lifted_timeouts
FROM unnest(ARRAY['lock_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout']) AS name
WHERE current_setting(name, true) IS NOT NULL \gset


---- Three idioms ------------------------------------------------------------------------------------------------------

-- A read-only role or a standby cannot create even a temporary table. So a step keeps its rows in a variable of psql,
-- with format(:'keep', ROWS, COLUMNS), and later steps select from that variable.
\set keep '(SELECT * FROM jsonb_to_recordset(%L) AS (%s))'

-- To learn something of the data, a step writes a list of ROW(...) with subqueries into :questions, and reads :answers.
\set answers 'unnest(ARRAY[:questions]::record[])'

-- This ends the script if the query `problems` has rows.
SELECT $$
  SELECT format('DO %L', format('BEGIN RAISE USING MESSAGE = %L; END',
    string_agg(regexp_replace(message, '[[:cntrl:]]', '?', 'g'), E'\n' ORDER BY message)))
  FROM problems HAVING count(*) > 0
$$ AS stop_on_problems \gset


---- 1. Choose the tables ----------------------------------------------------------------------------------------------

WITH result AS (
  SELECT c.oid AS table_id, label, relkind,
    relkind IN ('r', 'p') AND NOT EXISTS ( -- not a table of an extension
      SELECT FROM pg_depend WHERE (classid, objid, deptype) = ('pg_class'::regclass, c.oid, 'e')) AS moves,
    regexp_replace(label, '[^A-Za-z0-9_.-]|^\.\.?$', '_', 'g') AS collection,
    c.oid::regclass::text AS sql_name
  FROM pg_class c
  JOIN pg_namespace n ON n.oid = relnamespace
  CROSS JOIN concat_ws('.', CASE WHEN nspname NOT IN ('public', :'schema') THEN nspname END, relname) AS label
  WHERE relkind IN ('r', 'p', 'v', 'm', 'f') AND NOT relispartition AND nspname !~ '^pg_|^information_schema$'
    AND :'schema' IN ('', nspname) AND (:'tables' = '' OR label = ANY (string_to_array(:'tables', ',')))
)
SELECT
  format(:'keep', jsonb_agg(result) FILTER (WHERE moves),
    'table_id oid, label text, collection text, sql_name text, relkind text') AS chosen_tables,
  format(:'keep', jsonb_agg(result) FILTER (WHERE NOT moves), 'table_id oid, label text, relkind text')
    AS other_relations
FROM result \gset

-- The parts of a table are the table itself, its partitions, and the tables that inherit from it but are not chosen.
-- SELECT shows their rows as the table's, and they have no other collection to go to.
WITH RECURSIVE inherited AS (
  SELECT table_id, table_id AS part_id FROM :chosen_tables t WHERE relkind = 'r'
  UNION
  SELECT table_id, inhrelid FROM inherited JOIN pg_inherits ON inhparent = part_id JOIN pg_class c ON c.oid = inhrelid
  WHERE relpersistence <> 't' AND inhrelid NOT IN (SELECT table_id FROM :chosen_tables t)
), result AS (
  SELECT *, part_id <> table_id AS is_inherited FROM inherited
  UNION SELECT table_id, relid, false FROM :chosen_tables t, pg_partition_tree(table_id) WHERE relkind = 'p'
)
SELECT format(:'keep', jsonb_agg(result), 'table_id oid, part_id oid, is_inherited bool') AS parts FROM result \gset

-- `source` is the SQL after FROM that gives the rows of all parts. No key or rule holds across inherited parts.
WITH result AS (
  SELECT table_id, label, collection, sql_name, bool_or(is_inherited) AS has_inherited_parts,
    CASE
      WHEN bool_or(is_inherited) THEN
        format('(SELECT tableoid, ctid, * FROM %s WHERE tableoid = ANY (%L)) AS parts', sql_name, array_agg(part_id))
      WHEN relkind = 'r' THEN 'ONLY ' || sql_name
      ELSE sql_name
    END AS source
  FROM :chosen_tables t JOIN :parts p USING (table_id) GROUP BY table_id, label, collection, sql_name, relkind
)
SELECT format(:'keep', jsonb_agg(result),
  'table_id oid, label text, collection text, sql_name text, has_inherited_parts bool, source text') AS chosen_tables
FROM result \gset

WITH problems (message) AS (
  SELECT format('No table was found in the database %s. Check its name, and -v schema.', current_database())
  WHERE :'tables' = '' AND NOT EXISTS :chosen_tables
  UNION ALL
  SELECT format('There is no ordinary table "%s". Write names without quotes, as in -v tables=orders,audit.log.', name)
  FROM unnest(string_to_array(:'tables', ',')) AS name WHERE name NOT IN (SELECT label FROM :chosen_tables t)
  UNION ALL
  SELECT format('The tables %s would share the collection %s. Rename one, or choose with -v tables.',
    string_agg(label, ' and ' ORDER BY label), collection)
  FROM :chosen_tables t GROUP BY collection HAVING count(*) > 1
  UNION ALL
  SELECT format('This role may not read %s. Grant it SELECT, or choose with -v schema or -v tables.', label)
  FROM :chosen_tables t WHERE NOT has_table_privilege(table_id, 'SELECT')
  UNION ALL
  SELECT format('Row-level security may hide rows of %s. Connect as a role with BYPASSRLS.', label)
  FROM :chosen_tables t WHERE row_security_active(table_id)
  UNION ALL
  -- PostgreSQL would take an offset too, but with the opposite sign.
  SELECT format('"%s" is not the name of a time zone, such as UTC or Europe/Berlin.', :'timezone')
  WHERE :'timezone' NOT IN ('', 'UTC') AND lower(:'timezone') NOT IN (SELECT lower(name) FROM pg_timezone_names)
) :stop_on_problems \gexec

SELECT format('SET LOCAL timezone = %L', coalesce(nullif(:'timezone', ''), 'UTC')) \gexec

-- After TRUNCATE or ALTER TABLE, a table can look empty to our snapshot. The locks make those commands wait, but not
-- ordinary writes. If such a command came just before the lock, the table has another file than our snapshot says.
SELECT format('LOCK %s IN ACCESS SHARE MODE', sql_name) FROM :chosen_tables t \gexec

WITH problems (message) AS (
  SELECT DISTINCT format('The table %s was truncated or altered just now. Run the script again.', label)
  FROM :chosen_tables t JOIN :parts p USING (table_id) JOIN pg_class c ON c.oid = part_id
  WHERE relfilenode <> coalesce(pg_relation_filenode(part_id), 0) OR sql_name::regclass <> table_id
) :stop_on_problems \gexec


---- 2. Read the columns -----------------------------------------------------------------------------------------------

-- 'coracle export' repeats the key `id` under its old name, in a generated column. That must not become a field.
WITH result AS (
  SELECT DISTINCT ON (table_id) table_id, a.attnum AS alias_attnum, a.attname AS alias
  FROM :chosen_tables t
  JOIN pg_attribute a ON a.attrelid = table_id AND a.attgenerated <> ''
  JOIN pg_attrdef ON (adrelid, adnum) = (table_id, a.attnum) AND pg_get_expr(adbin, adrelid) = 'id'
  JOIN pg_attribute id ON (id.attrelid, id.attname, id.atttypid) = (table_id, 'id', a.atttypid)
  WHERE (table_id, 'p', ARRAY[id.attnum]) IN (SELECT conrelid, contype::text, conkey FROM pg_constraint)
    AND (table_id, 'u', ARRAY[a.attnum]) IN (SELECT conrelid, contype::text, conkey FROM pg_constraint)
  ORDER BY table_id, a.attnum
)
SELECT format(:'keep', jsonb_agg(result), 'table_id oid, alias_attnum int, alias text') AS id_aliases FROM result \gset

WITH RECURSIVE layers AS (
  -- Each column's type is unwrapped, one domain or array at a time.
  SELECT table_id, attnum, atttypid AS type_id, atttypmod AS modifier, 0 AS arrays, '{}'::oid[] AS domains,
    attnotnull AND NOT EXISTS (
      SELECT FROM pg_constraint WHERE (conrelid, contype, conkey[1]) = (table_id, 'n', attnum) AND NOT convalidated
    ) AS not_null
  FROM :chosen_tables t JOIN pg_attribute ON attrelid = table_id AND attnum > 0 AND NOT attisdropped
  WHERE (table_id, attnum) NOT IN (SELECT table_id, alias_attnum FROM :id_aliases a)
  UNION ALL
  SELECT table_id, attnum, CASE typtype WHEN 'd' THEN typbasetype ELSE typelem END, greatest(modifier, typtypmod),
    arrays + (typtype <> 'd')::int, domains || type_id, not_null OR (typnotnull AND arrays = 0)
  FROM layers JOIN pg_type t ON t.oid = type_id WHERE typtype = 'd' OR typcategory = 'A'
), base_types AS (
  SELECT table_id, attnum, not_null, arrays = 1 AS is_array, typname, domains,
    CASE
      WHEN arrays > 1 OR typtype = 'c' THEN 'json'
      WHEN typtype = 'e' THEN 'other'
      WHEN typname IN ('int2', 'int4', 'int8') OR format_type(type_id, modifier) LIKE 'numeric(%,0)' THEN 'integer'
      WHEN typname IN ('numeric', 'float4', 'float8') THEN 'number'
      WHEN typname IN ('timestamp', 'timestamptz') THEN 'time'
      WHEN typname IN ('bool', 'date', 'bytea', 'money', 'bpchar', 'json') THEN typname
      WHEN (type_id, 'json'::regtype) IN (SELECT castsource, casttarget FROM pg_cast) THEN 'json' -- jsonb, hstore
      ELSE 'other'
    END AS kind,
    -- A timestamp has six digits unless its type has at most three, whatever its values have so far.
    typname IN ('timestamp', 'timestamptz') AND modifier NOT BETWEEN 0 AND 3 AS has_microseconds,
    CASE WHEN typname IN ('varchar', 'bpchar') AND modifier > 0 THEN modifier - 4 END AS max_length,
    (SELECT jsonb_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = type_id) AS choices
  FROM layers JOIN pg_type t ON t.oid = type_id WHERE typtype <> 'd' AND typcategory <> 'A'
), kinds (kind, json_type, json_format, conversion) AS (
  VALUES
    ('integer', 'integer', NULL,        NULL),
    ('number',  'number',  NULL,        NULL),
    ('money',   'number',  NULL,        '%1$s::numeric'),
    ('bool',    'boolean', NULL,        NULL),
    ('date',    'string',  'date',      NULL),
    ('time',    'string',  'date-time', $$CASE WHEN isfinite(%1$s)
      THEN replace(to_char(%1$s::timestamptz AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z" BC'), ' AD', '')
      ELSE %1$s::text END$$),
    ('bytea',   'string',  NULL,        $$replace(encode(%1$s, 'base64'), E'\n', '')$$),
    ('bpchar',  'string',  NULL,        '%1$s::text'),     -- without the padding, which SQL's comparisons ignore
    ('json',    NULL,      NULL,        'to_jsonb(%1$s)'), -- without line breaks and repeated keys
    ('other',   'string',  NULL,        NULL)
), defaults AS (
  SELECT table_id, b.attnum, attgenerated <> '' AS is_generated, default_sql,
    -- The parsed form of a constant has only literals, arrays and casts. No other default is ever evaluated.
    CASE WHEN tree !~ '\{(?!CONST|ARRAY|RELABELTYPE|COERCETODOMAIN|CASETESTEXPR|FUNCEXPR)|:funcformat [^12]'
      THEN format('CAST(%s AS %s)', default_sql, format_type(atttypid, atttypmod))
    END AS constant,
    default_sql ~* $$(?x) ^ \(* (timezone\('utc'::text,\s)?
      ( now\(\) | (clock|statement|transaction)_timestamp\(\) | (current_|local)timestamp(\(\d\))? | 'now'::text )
      (\sAT\sTIME\sZONE\s'utc'::text)? \)* (::timestamp(\(\d\))?\swith(out)?\stime\szone)? $ $$ AS defaults_to_now,
    CASE
      WHEN attidentity <> '' THEN pg_get_serial_sequence(table_id::regclass::text, attname)::regclass::oid
      WHEN default_sql LIKE 'nextval(%::regclass)' THEN (
        SELECT min(seqrelid) FROM pg_depend JOIN pg_sequence ON seqrelid = refobjid
        WHERE (classid, objid) IN (('pg_attrdef'::regclass, d.oid), ('pg_type'::regclass, t.oid)))
    END AS sequence_id
  FROM base_types b
  JOIN pg_attribute a ON (attrelid, a.attnum) = (table_id, b.attnum)
  JOIN pg_type t ON t.oid = atttypid
  LEFT JOIN pg_attrdef d ON (adrelid, adnum) = (table_id, b.attnum)
  CROSS JOIN coalesce(adbin, typdefaultbin) AS tree
  CROSS JOIN pg_get_expr(tree, table_id) AS default_sql
), primary_keys AS (
  -- PostgreSQL demands the partitioning columns in a key, even if a serial column identifies the rows by itself.
  SELECT conrelid AS table_id, conkey AS whole_key,
    ARRAY(SELECT unnest(conkey) EXCEPT SELECT unnest(partattrs::int2[])) AS key_within_partition
  FROM pg_constraint LEFT JOIN pg_partitioned_table ON partrelid = conrelid WHERE contype = 'p'
), result AS (
  SELECT *,
    CASE
      WHEN kind IN ('time', 'bool', 'json') OR is_array THEN false
      WHEN whole_key IS NULL THEN attname = 'id'
      ELSE whole_key = ARRAY[attnum] OR (key_within_partition = ARRAY[attnum] AND sequence_id IS NOT NULL)
    END AS is_key,
    CASE -- the SQL that converts the value %1$s
      WHEN is_utc THEN format(conversion, $$(%1$s AT TIME ZONE 'UTC')$$)
      WHEN conversion IS NULL THEN '%1$s'
      WHEN NOT is_array OR kind = 'json' THEN conversion
      ELSE 'CASE WHEN array_ndims(%1$s) = 1 THEN to_json(ARRAY(SELECT ' || format(conversion, 'element')
        || ' FROM unnest(%1$s) AS element)) ELSE to_json(%1$s) END'
    END AS template
  FROM base_types JOIN kinds USING (kind) JOIN defaults USING (table_id, attnum)
  JOIN (SELECT attrelid AS table_id, attnum, attname FROM pg_attribute) a USING (table_id, attnum)
  LEFT JOIN primary_keys USING (table_id)
  -- Such a default has written UTC, whatever zone the other columns have.
  CROSS JOIN coalesce(typname = 'timestamp' AND defaults_to_now AND default_sql ~* '''utc''', false) AS is_utc
)
SELECT format(:'keep', jsonb_agg(result), 'table_id oid, attnum int, attname text, typname text, kind text,
  is_array bool, is_key bool, not_null bool, json_type text, json_format text, max_length int, choices jsonb,
  template text, is_generated bool, default_sql text, constant text, defaults_to_now bool, sequence_id oid,
  is_utc bool, has_microseconds bool, domains oid[]') AS columns
FROM result \gset


---- 3. Look at the values, and decide each column's field -------------------------------------------------------------

-- `row_name` is the SQL for a condition that finds a row again, such as id = '7'.
WITH result AS (
  SELECT table_id, string_agg(format('%L || quote_literal(%I)', quote_ident(attname) || ' = ', attname),
    $$ || ' AND ' || $$ ORDER BY attnum) AS row_name
  FROM :chosen_tables t
  LEFT JOIN pg_constraint ON (conrelid, contype) = (table_id, 'p')
  JOIN pg_attribute ON attrelid = table_id AND (attnum = ANY (conkey) OR conkey IS NULL AND attname = 'ctid')
  GROUP BY table_id
)
SELECT format(:'keep', jsonb_agg(result), 'table_id oid, row_name text') AS row_names FROM result \gset

-- PostgreSQL cannot convert some values, and its error would name no table. Coracle would refuse some others. So a loop
-- tries the doubtful values of each column first, and remembers where it is.
SELECT format('DO %L', format($loop$
  #variable_conflict use_column
  DECLARE tried record; place text; converted jsonb; fault text;
  BEGIN
    BEGIN
      FOR tried IN SELECT * FROM (SELECT 'the row where ' || %1$s, %2$I FROM %3$s %4$s) AS v (place, value) WHERE %5$s
      LOOP
        place := tried.place;
        converted := to_jsonb(tried.value);
        fault := CASE
          WHEN length(convert_to(converted::text, 'UTF8')) < 128 THEN NULL
          WHEN %6$L AND converted::text ~ '([-.0-9]{143}){7}' THEN 'a number of more than 1,000 characters'
          WHEN converted @? 'strict $.**{63} ? (@.type() == "object" || @.type() == "array")'
            THEN 'more than 63 levels of objects and arrays'
          WHEN length(converted::text) > 500000 AND EXISTS (
            SELECT FROM jsonb_path_query(converted, 'strict $.** ? (@.type() == "object")') AS object
            WHERE (SELECT count(*) FROM jsonb_object_keys(object)) > 100000)
            THEN 'an object of more than 100,000 fields'
        END || ', which Coracle refuses';
        EXIT WHEN fault IS NOT NULL;
      END LOOP;
    EXCEPTION WHEN data_exception OR program_limit_exceeded OR feature_not_supported THEN
      GET STACKED DIAGNOSTICS fault = PG_EXCEPTION_DETAIL;
      fault := CASE
        WHEN fault ~ '\\u0000' THEN '\u0000'
        WHEN fault ~* 'surrogate' THEN 'half of a character such as an emoji (a lone surrogate)'
        ELSE format('a value (%%s)', SQLERRM)
      END || ', which PostgreSQL cannot convert';
    END;
    IF fault IS NOT NULL THEN
      RAISE USING MESSAGE = regexp_replace(
        format('%%s has %%s, in %%s. Correct it, or choose with -v tables.', %7$L, fault, place), %8$L, '?', 'g');
    END IF;
  END$loop$,
  row_name, attname, source, $$UNION ALL SELECT 'its default', $$ || constant, doubt, typname = 'numeric',
  label || '.' || attname, CASE WHEN is_utf8 THEN '[[:cntrl:]]' ELSE '[^ -~]' END))
FROM :columns c JOIN :chosen_tables t USING (table_id) JOIN :row_names r USING (table_id),
  LATERAL (SELECT current_setting('server_encoding') = 'UTF8') AS e (is_utf8),
  LATERAL (SELECT CASE
    WHEN typname = 'jsonb' AND is_utf8 OR typname = 'numeric' THEN 'length(value::text) >= 128'
    WHEN kind = 'json' THEN 'true'
    WHEN kind IN ('other', 'bpchar') AND NOT is_utf8 THEN $$value::text ~ '[^\x01-\x7f]'$$
  END) AS d (doubt)
WHERE doubt IS NOT NULL ORDER BY label, attnum \gexec

-- A column has a finding if its search gives a row. A constant default counts as one of the column's values.
WITH searches AS (
  SELECT table_id, attnum, string_agg(format('(SELECT %L FROM %s LIMIT 1)', finding, search), ', ') AS searches
  FROM :columns c JOIN :chosen_tables t USING (table_id),
    format('(SELECT %I FROM %s%s) AS v (value)', attname, source, ' UNION ALL SELECT ' || constant) AS "values",
    format('(SELECT %s FROM %s) AS e (value)', CASE WHEN is_array THEN 'unnest(value)' ELSE 'value' END, "values")
      AS elements,
    format($$(SELECT to_json(%s) #>> '{}' FROM %s) AS k (id)$$, format(template, quote_ident(attname)), source) AS ids,
    LATERAL (VALUES
      ('special', kind IN ('number', 'integer') AND typname !~ '^int',
        elements || $$ WHERE value::text IN ('NaN', 'Infinity', '-Infinity')$$),
      ('special', kind = 'date', elements || $$ WHERE value NOT BETWEEN '0001-01-01' AND '9999-12-31'$$),
      ('special', kind = 'time',
        elements || $$ WHERE value::timestamptz < '0001-01-01 00:00Z' OR value::timestamptz >= '10000-01-01 00:00Z'$$),
      ('no zone', kind = 'time' AND typname = 'timestamp', elements || ' WHERE isfinite(value)'),
      -- PostgreSQL does not always enforce the NOT NULL of a domain, and an inheriting table may drop the parent's.
      ('null', not_null AND (domains <> '{}' OR has_inherited_parts),
        format('%s WHERE num_nulls(%I) > 0', source, attname)),
      ('nested', is_array, "values" || ' WHERE array_ndims(value) > 1'),
      ('bad ids', is_key, ids || $$ GROUP BY id HAVING count(*) > 1 OR id IS NULL
        OR id ~ '^\.{0,2}$|[\x01-\x1f\x7f]' OR length(convert_to(id, 'UTF8')) > 512$$),
      ('bad ids', is_key AND json_type <> 'string' AND typname !~ '^int', ids || $$ WHERE id !~ '^(0|-?[1-9]\d*)$'$$)
    ) AS s (finding, applies, search)
  WHERE applies GROUP BY table_id, attnum
)
SELECT concat(string_agg(format('ROW(%s::oid, %s, array_remove(ARRAY[%s]::text[], NULL))', table_id, attnum, searches),
  ', ')) AS questions
FROM :columns c LEFT JOIN searches USING (table_id, attnum) \gset

WITH result AS (
  SELECT table_id, attnum, findings, constant,
    CASE WHEN has_microseconds THEN replace(template, 'SS.MS', 'SS.US') ELSE template END AS template
  FROM :answers AS (table_id oid, attnum int, findings text[]) JOIN :columns c USING (table_id, attnum)
)
SELECT concat(string_agg(format('ROW(%s::oid, %s, %L::text[], %L::text, to_jsonb(%s)::text)', table_id, attnum,
  findings, template, CASE WHEN constant IS NULL THEN 'NULL::int' ELSE format(template, constant) END), ', '))
  AS questions
FROM result \gset

WITH result AS (
  SELECT table_id, attnum, findings, default_json, format(conversion, quote_ident(attname)) AS value,
    wants_timestamp AND rank() OVER (PARTITION BY table_id, wants_timestamp ORDER BY attnum) <= 8 -- a table's limit
      AS is_timestamp,
    CASE
      WHEN is_key AND 'bad ids' <> ALL (findings) THEN 'id'
      WHEN attname = 'id' THEN 'id_'
      ELSE regexp_replace(attname, '[.,\x01-\x1f\x7f]|^/|^\*$', '_', 'g') -- no query could name such a field
    END AS field
  FROM :answers AS (table_id oid, attnum int, findings text[], conversion text, default_json text)
  JOIN :columns c USING (table_id, attnum)
  CROSS JOIN coalesce(kind = 'time' AND defaults_to_now AND 'special' <> ALL (findings), false) AS wants_timestamp
)
SELECT format(:'keep', jsonb_agg(result), 'table_id oid, attnum int, field text, value text, findings text[],
  default_json text, is_timestamp bool') AS decisions
FROM result \gset

SELECT $$(
  SELECT * FROM :columns c JOIN :decisions d USING (table_id, attnum) JOIN :chosen_tables t USING (table_id)
)$$ AS fields \gset

WITH problems (message) AS (
  SELECT format('The columns %s of %s would share the field %s. Rename one.',
    string_agg(attname, ' and ' ORDER BY attnum), label, field)
  FROM :fields f GROUP BY label, field HAVING count(*) > 1
  UNION ALL
  SELECT format('Some times have no zone, as in %s. Name it with -v timezone=UTC or -v timezone=Europe/Berlin.',
    min(label || '.' || attname))
  FROM :fields f WHERE 'no zone' = ANY (findings) AND :'timezone' = '' HAVING count(*) > 0
) :stop_on_problems \gexec


---- 4. Plan the ids, the counters and the documents -------------------------------------------------------------------

-- The restore raises each counter to the greatest id. Only the sequence knows the ids of deleted rows.
SELECT concat(string_agg(format('ROW(%s::oid, (SELECT last_value - (NOT is_called)::int::numeric FROM %s))',
  table_id, sequence_id::regclass), ', ')) AS questions
FROM :fields f JOIN pg_class s ON s.oid = sequence_id
WHERE field = 'id' AND has_table_privilege(sequence_id, 'SELECT') AND has_schema_privilege(relnamespace, 'USAGE') \gset

WITH lists AS (
  SELECT table_id, string_agg(format('%s AS %I', value, field), ', ' ORDER BY attnum) AS all_fields,
    string_agg(quote_ident(attname), ', ' ORDER BY array_position(conkey, attnum::int2))
      FILTER (WHERE attnum = ANY (conkey)) AS primary_key
  FROM :fields f LEFT JOIN pg_constraint ON (conrelid, contype) = (table_id, 'p') GROUP BY table_id
), result AS (
  SELECT table_id, t.label, t.collection, counter, id.field IS NULL AS has_new_ids,
    id.field IS NULL OR id.json_type <> 'string' AND NOT EXISTS (
      SELECT FROM pg_constraint WHERE (conrelid, contype) = (table_id, 'f') AND conkey = ARRAY[id.attnum::int2]
    ) AS is_serial,
    format('(SELECT row_to_json(r.*)::text FROM (SELECT %s FROM %s) r) AS d (document)', concat_ws(', ',
      CASE WHEN id.field IS NULL THEN format('row_number() OVER (ORDER BY %s) AS id', row_order) END,
      all_fields), t.source) AS documents,
    format($$(SELECT %s FROM %s ORDER BY (SELECT length(convert_to(row_to_json(r.*)::text, 'UTF8')) FROM (SELECT %s) r)
      DESC LIMIT 1)$$, row_name, t.source, all_fields) AS largest_row
  FROM :chosen_tables t
  JOIN :row_names r USING (table_id)
  LEFT JOIN lists USING (table_id)
  LEFT JOIN (SELECT * FROM :fields f WHERE field = 'id') AS id USING (table_id)
  LEFT JOIN (SELECT * FROM :answers AS (table_id oid, counter numeric) WHERE counter >= 0 AND counter < 2 ^ 53 - 1) c
    USING (table_id)
  CROSS JOIN coalesce(primary_key, 'tableoid, ctid') AS row_order
)
SELECT format(:'keep', jsonb_agg(result), 'table_id oid, label text, collection text, has_new_ids bool, is_serial bool,
  counter bigint, documents text, largest_row text') AS collections
FROM result \gset


---- 5. Plan the references --------------------------------------------------------------------------------------------

-- Even a validated key can have orphans here: citext ignores case, and a bulk load may have turned the checks off.
SELECT concat(string_agg(format('ROW(%s::oid, %L::text,
    EXISTS (SELECT to_jsonb(%s) FROM %s WHERE %I IS NOT NULL EXCEPT SELECT to_jsonb(%s) FROM %s))',
  k.oid, parent.collection, child.value, child.source, child.attname, parent.value, parent.source), ', ')) AS questions
FROM pg_constraint k
JOIN :fields child ON (child.table_id, child.attnum) = (conrelid, conkey[1])
JOIN :fields parent ON (parent.table_id, parent.attnum) = (confrelid, confkey[1])
WHERE contype = 'f' AND cardinality(conkey) = 1 AND parent.field = 'id' \gset

WITH keys AS (
  -- NOT ENFORCED came with PostgreSQL 18. Before that, a key was turned off by disabling its triggers.
  SELECT k.*, pg_get_constraintdef(k.oid) AS definition,
    to_jsonb(k) -> 'conenforced' IS DISTINCT FROM 'false'
      AND k.oid NOT IN (SELECT tgconstraint FROM pg_trigger WHERE tgenabled IN ('D', 'R')) AS is_enforced
  FROM pg_constraint k WHERE contype = 'f' AND conparentid = 0
), result AS (
  SELECT p.table_id, conname AS name, field, parent, confdeltype IN ('n', 'd') AS sets_field,
    CASE
      WHEN confdeltype = 'c' THEN 'cascade'
      WHEN confdeltype = 'n' AND NOT not_null AND field <> 'id' THEN 'null'
      ELSE 'refuse'
    END AS on_delete,
    CASE
      WHEN NOT is_enforced THEN 'it is not enforced'
      WHEN part_id <> p.table_id THEN 'only a partition has it'
      WHEN EXISTS (SELECT FROM :parts other WHERE other.table_id = p.table_id AND other.is_inherited
        AND (other.part_id, definition, true) NOT IN (SELECT conrelid, definition, is_enforced FROM keys))
        THEN 'a table that inherits the columns lacks it'
      WHEN cardinality(conkey) > 1 THEN 'it has several columns'
      WHEN confrelid NOT IN (SELECT table_id FROM :chosen_tables t) THEN 'its parent is not among the tables'
      WHEN parent IS NULL THEN 'it names no id'
      WHEN has_orphans THEN 'it has orphans'
      WHEN row_number() OVER (PARTITION BY part_id, conkey ORDER BY NOT is_enforced, has_orphans, conname) > 1
        THEN 'its column has another one'
    END AS obstacle
  FROM :parts p
  JOIN keys k ON conrelid = part_id
  LEFT JOIN :fields f ON (f.table_id, attnum) = (conrelid, conkey[1])
  LEFT JOIN :answers AS (key_id oid, parent text, has_orphans bool) ON key_id = k.oid
  WHERE NOT (is_inherited AND (p.table_id, definition) IN (SELECT conrelid, definition FROM keys))
)
SELECT format(:'keep', jsonb_agg(result),
  'table_id oid, name text, field text, parent text, sets_field bool, on_delete text, obstacle text') AS foreign_keys
FROM result \gset


---- 6. Plan the indexes -----------------------------------------------------------------------------------------------

WITH keys AS (
  -- A key has a field if it is a column, or lower() or upper() of one. is_caseless is null unless the key is text.
  SELECT indexrelid, position, f.*, NOT collisdeterministic AS has_loose_collation,
    CASE WHEN indcollation[position - 1] <> 0 THEN typname = 'citext' OR expression <> column_sql END AS is_caseless,
    pg_get_expr(indpred, indrelid) = format('(%s IS NOT NULL)', column_sql) AS only_skips_nulls,
    CASE WHEN locale NOT IN ('C', 'POSIX') THEN folding_id::regcollation::text END AS unicode_collation
  FROM :parts p
  JOIN pg_index ON indrelid = part_id
    AND (indrelid, indkey::text) NOT IN (SELECT table_id, alias_attnum::text FROM :id_aliases a)
  CROSS JOIN generate_series(1, indnkeyatts) AS position
  CROSS JOIN pg_get_indexdef(indexrelid, position, true) AS expression
  CROSS JOIN regexp_replace(expression, -- 'coracle export' writes the COLLATE
    '^(?:lower|upper)\(((?:"[^"]*")+|\w+)(?:::text)?(?: COLLATE "C")?\)$', '\1') AS column_sql
  LEFT JOIN :fields f ON (f.table_id, quote_ident(attname)) = (p.table_id, column_sql)
    AND (expression = column_sql OR indcollation[position - 1] <> 0) -- lower() of a range is something else
  LEFT JOIN pg_collation c ON c.oid = indcollation[position - 1]
  -- The collation by which the key ignores case. Under the locale C, that holds only for the letters A to Z.
  LEFT JOIN LATERAL (
    SELECT k.oid AS folding_id, CASE collprovider -- the names of these columns depend on the version
      WHEN 'd' THEN coalesce(to_jsonb(d) ->> 'datlocale', to_jsonb(d) ->> 'daticulocale', datctype)
      ELSE coalesce(to_jsonb(k) ->> 'colllocale', to_jsonb(k) ->> 'colliculocale', collctype)
    END AS locale
    FROM pg_attribute a, pg_collation k, pg_database d
    WHERE (attrelid, a.attnum, datname) = (f.table_id, f.attnum, current_database()) AND k.oid = CASE
      WHEN expression = column_sql THEN '"default"'::regcollation::oid -- citext
      WHEN expression LIKE '% COLLATE "C")' THEN '"C"'::regcollation::oid
      ELSE attcollation END
  ) AS folding ON true
), summaries AS (
  SELECT indexrelid, string_agg(field, ',' ORDER BY position) AS fields, count(DISTINCT field) AS field_count,
    bool_or(is_caseless AND unicode_collation IS NOT NULL) AS folds_unicode,
    bool_and(is_caseless) AS is_caseless, bool_or(only_skips_nulls) AS only_skips_nulls,
    bool_or(is_array) AS has_array, bool_or(kind = 'json') AS has_json, bool_and(not_null) AS not_null,
    bool_or(has_loose_collation) OR bool_or(is_caseless) <> bool_and(is_caseless) AS compares_loosely,
    bool_or(field = 'id' AND is_caseless IS NOT TRUE AND has_loose_collation IS NOT TRUE) AS has_id,
    -- Two times can become equal when daylight saving skips one of them.
    CASE WHEN bool_or('no zone' = ANY (findings) OR is_caseless OR has_inherited_parts) THEN
      format('EXISTS (SELECT FROM %1$s WHERE ROW(%2$s) IS NOT NULL GROUP BY %2$s HAVING count(*) > 1)', min(source),
        string_agg(CASE
          WHEN is_caseless IS NOT TRUE THEN value
          WHEN unicode_collation IS NULL THEN format('lower(%s::text COLLATE "C")', value)
          WHEN current_setting('server_encoding') <> 'UTF8'
            THEN format('lower(%s::text COLLATE %s)', value, unicode_collation)
          -- Unlike lower(), Coracle also folds the micro sign, the long s and the final sigma.
          ELSE format($$translate(lower(%s::text COLLATE %s), U&'\00B5\017F\03C2', U&'\03BCs\03C3')$$,
            value, unicode_collation)
        END, ', '))
    END AS duplicates_sql
  FROM keys GROUP BY indexrelid
), result AS (
  SELECT table_id, indexrelid, relname AS name, fields, is_caseless, folds_unicode, duplicates_sql,
    indisunique OR indisexclusion AS was_unique, indisexclusion AS is_exclusion, has_id,
    CASE -- why there is no index
      WHEN NOT indisvalid THEN 'it is invalid'
      WHEN field_count < indnkeyatts THEN 'it has an expression'
      WHEN indnkeyatts > 4 THEN 'it has more than four columns'
      WHEN amname NOT IN ('btree', 'hash', 'brin') AND NOT has_array THEN 'its method is ' || amname
    END AS obstacle,
    CASE -- why the index cannot be unique
      WHEN indisexclusion THEN 'it is an exclusion constraint'
      WHEN part_id <> table_id THEN 'only a partition has it'
      WHEN indpred IS NOT NULL AND NOT only_skips_nulls THEN 'it has a condition'
      WHEN has_array OR has_json THEN 'Coracle would compare the elements of arrays'
    END AS unique_obstacle,
    CASE -- what the unique index no longer refuses
      WHEN compares_loosely THEN 'values that differ in case or accents no longer conflict'
      WHEN pg_get_indexdef(indexrelid) ~ '\) NULLS NOT DISTINCT' AND NOT not_null THEN 'nulls no longer conflict'
    END AS weakness
  FROM summaries
  JOIN pg_index USING (indexrelid)
  JOIN :parts p ON part_id = indrelid
  JOIN pg_class c ON c.oid = indexrelid AND NOT relispartition
  JOIN pg_am m ON m.oid = relam
)
SELECT
  format(:'keep', jsonb_agg(result), 'table_id oid, indexrelid oid, name text, fields text, was_unique bool,
    is_exclusion bool, has_id bool, is_caseless bool, folds_unicode bool, obstacle text, unique_obstacle text,
    weakness text') AS old_indexes,
  concat(string_agg(format('ROW(%s::oid, %s)', indexrelid, duplicates_sql), ', ')
    FILTER (WHERE was_unique AND duplicates_sql IS NOT NULL AND coalesce(obstacle, unique_obstacle) IS NULL))
    AS questions
FROM result \gset

-- A collection can have 16 indexes. Serial ids come first, then unique values, then references, and then the rest.
WITH usable AS (
  SELECT *, was_unique AND unique_obstacle IS NULL AND has_duplicates IS NOT TRUE AS is_unique
  FROM :old_indexes i LEFT JOIN :answers AS (indexrelid oid, has_duplicates bool) USING (indexrelid)
  WHERE obstacle IS NULL AND (fields <> 'id' OR is_caseless)
), wanted (table_id, fields, priority, is_caseless, folds_unicode) AS (
  SELECT table_id, fields, CASE WHEN is_unique THEN 2 ELSE 4 END, is_caseless, folds_unicode FROM usable
  UNION ALL
  SELECT table_id, 'id', 1, false, false FROM :collections c WHERE is_serial
  UNION ALL
  -- Any index that begins with the field serves a reference.
  SELECT k.table_id, coalesce(min(fields) FILTER (WHERE is_unique), min(fields), field), 3, false, false
  FROM :foreign_keys k LEFT JOIN usable u ON (u.table_id, split_part(fields, ',', 1)) = (k.table_id, field)
  WHERE k.obstacle IS NULL AND field <> 'id' GROUP BY k.table_id, field
), result AS (
  SELECT table_id, fields,
    CASE
      WHEN bool_or(priority = 2 AND is_caseless AND folds_unicode) THEN '"unicode"'
      WHEN bool_or(priority = 2 AND is_caseless) THEN '"ascii"'
      WHEN bool_or(priority = 2) THEN 'true'
    END::jsonb AS uniqueness,
    CASE WHEN bool_or(priority = 4 AND is_caseless) THEN 'caseless' END AS ordering,
    row_number() OVER (PARTITION BY table_id ORDER BY min(priority), fields) AS place
  FROM wanted GROUP BY table_id, fields
)
SELECT format(:'keep', jsonb_agg(result), 'table_id oid, fields text, uniqueness jsonb, ordering text') AS indexes
FROM result WHERE place <= 16 \gset

-- An index loses no uniqueness if the ids, or another unique index on its fields, refuse the same rows.
WITH result AS (
  SELECT label, format('the index %s: %s', name, reason) AS note,
    was_unique AND (is_exclusion OR has_id IS NOT TRUE) AS loses_uniqueness,
    collection || '.' || regexp_replace(name, '[^A-Za-z0-9_.-]', '_', 'g') AS choice
  FROM :old_indexes o JOIN :collections c USING (table_id) LEFT JOIN :indexes i USING (table_id, fields),
    coalesce(obstacle, CASE
      WHEN fields = 'id' AND (is_caseless IS NOT TRUE OR uniqueness IS NOT NULL) THEN weakness
      WHEN i.fields IS NULL THEN 'the collection has 16 other indexes'
      WHEN NOT was_unique THEN NULL
      WHEN uniqueness = '"unicode"' OR uniqueness = '"ascii"' AND folds_unicode IS NOT TRUE
        OR uniqueness = 'true' AND is_caseless IS NOT TRUE THEN weakness
      WHEN unique_obstacle IS NOT NULL THEN unique_obstacle
      ELSE 'some values are equal after their conversion, or in different parts'
    END) AS reason
  WHERE reason IS NOT NULL
)
SELECT format(:'keep', jsonb_agg(result), 'label text, note text, loses_uniqueness bool, choice text') AS lost_indexes
FROM result \gset

WITH refused AS (
  SELECT * FROM :lost_indexes l WHERE loses_uniqueness AND choice <> ALL (string_to_array(:'allow_duplicates', ','))
), problems (message) AS (
  SELECT format('The table %s would lose the uniqueness of %s.', label, note) FROM refused
  UNION ALL
  SELECT 'To accept later writes that PostgreSQL would refuse, pass -v allow_duplicates='
    || string_agg(DISTINCT choice, ',' ORDER BY choice)
  FROM :lost_indexes l WHERE loses_uniqueness HAVING EXISTS (TABLE refused)
) :stop_on_problems \gexec

-- A reference needs its index.
SELECT $$(
  SELECT table_id, name, field, parent, sets_field, on_delete, coalesce(obstacle, CASE
    WHEN field <> 'id' AND (table_id, field) NOT IN (SELECT table_id, split_part(fields, ',', 1) FROM :indexes i)
    THEN 'the collection has 16 other indexes' END) AS obstacle
  FROM :foreign_keys k
)$$ AS "references" \gset


---- 7. Plan the schemas, count the documents, and check the limits ----------------------------------------------------

WITH scalars AS (
  -- The schema of a value, or of an array's element.
  SELECT f.*, allows_null, jsonb_strip_nulls(jsonb_build_object(
    'type', CASE cardinality(types) WHEN 1 THEN to_jsonb(types[1]) ELSE to_jsonb(types) END,
    'format', CASE WHEN typname = 'uuid' AND kind = 'other' THEN 'uuid'
      WHEN typname = 'interval' AND kind = 'other' THEN 'duration'
      WHEN 'special' <> ALL (findings) THEN json_format END,
    'x-digits', CASE WHEN has_microseconds AND 'special' <> ALL (findings) THEN 6 END,
    'contentEncoding', CASE WHEN kind = 'bytea' THEN 'base64' END,
    'maxLength', max_length,
    'enum', CASE WHEN 'null' = ANY (types) THEN choices || 'null' ELSE choices END)) AS scalar
  FROM :fields f, LATERAL (SELECT NOT not_null OR 'null' = ANY (findings)) AS n (allows_null), array_remove(ARRAY[
    json_type,
    CASE WHEN 'special' = ANY (findings) AND json_type <> 'string' THEN 'string' END,
    CASE WHEN is_array OR allows_null THEN 'null' END], NULL) AS types
), properties (table_id, attnum, field, schema) AS (
  SELECT table_id, attnum, field,
    CASE
      WHEN is_array THEN jsonb_build_object(
        'type', CASE WHEN NOT allows_null THEN '"array"' ELSE '["array", "null"]' END::jsonb,
        'items', CASE WHEN kind = 'json' OR 'nested' = ANY (findings) THEN '{}' ELSE scalar END)
      WHEN kind <> 'json' THEN scalar
      WHEN NOT allows_null THEN '{}'
      ELSE '{"default": null}'
    END || CASE
      WHEN is_timestamp THEN '{"x-timestamp": "default"}'
      WHEN default_json IS NOT NULL THEN jsonb_build_object('default', default_json::jsonb)
      ELSE '{}'
    END || CASE -- An export brings the old name back. SQLite would take a field such as ID for the id.
      WHEN field <> attname OR lower(attname) = 'id' THEN jsonb_build_object('x-sql-name', attname)
      ELSE '{}'
    END
  FROM scalars WHERE field <> 'id'
  UNION ALL
  SELECT c.table_id, coalesce(attnum, 0), 'id', CASE
    WHEN is_serial THEN '{"type": "integer", "x-serial": true}'
    WHEN typname = 'uuid' THEN '{"type": "string", "format": "uuid"}'
    WHEN kind = 'bytea' THEN '{"type": "string", "contentEncoding": "base64"}'
    WHEN json_type = 'string' THEN '{"type": "string"}'
    ELSE '{"type": "integer"}' END::jsonb
    || jsonb_strip_nulls(jsonb_build_object('x-sql-name', coalesce(nullif(attname, 'id'), alias)))
  FROM :collections c LEFT JOIN scalars s ON (s.table_id, field) = (c.table_id, 'id')
  LEFT JOIN :id_aliases a ON a.table_id = c.table_id
), result AS (
  SELECT label, collection,
    CASE WHEN is_serial THEN '"serial"' WHEN bool_or(schema ? 'x-timestamp') THEN 'true' END AS extended,
    -- A required field that allows null gets it by default, as in SQL.
    json_build_object('type', 'object',
      'properties', json_object_agg(field, schema ORDER BY attnum),
      'required', array_remove(array_agg(field ORDER BY attnum), 'id'))::text AS schema
  FROM properties JOIN :collections c USING (table_id) GROUP BY label, collection, is_serial
)
SELECT format(:'keep', jsonb_agg(result), 'label text, collection text, extended text, schema text') AS schemas
FROM result \gset

SELECT string_agg(format($$(SELECT ROW(%L::text, count(*), max(length(convert_to(document, 'UTF8')))) FROM %s)$$,
  label, documents), ', ') AS questions
FROM :collections c \gset

SELECT format(:'keep', jsonb_agg(result), 'label text, largest int') AS sizes, sum(documents) AS document_count
FROM :answers AS result (label text, documents bigint, largest int) \gset

SELECT concat(string_agg(format('ROW(%L::text, %s)', label, largest_row), ', ')) AS questions
FROM :sizes s JOIN :collections c USING (label) WHERE largest > :'max_document_bytes' \gset

WITH problems (message) AS (
  SELECT format('A row of %s has %s bytes as JSON, but a document may have %s. It is the row where %s. Raise the '
    'nodes'' --max-document-bytes and -v max_document_bytes, up to 4000000, or choose with -v tables.',
    label, largest, :'max_document_bytes', row_name)
  FROM :sizes s JOIN :answers AS (label text, row_name text) USING (label)
  UNION ALL
  SELECT format('The schema of %s would have %s bytes, but may have 65536. Shorten its enums or defaults, or choose '
    'with -v tables.', label, bytes)
  FROM :schemas s, length(convert_to(schema, 'UTF8')) AS bytes WHERE bytes > 65536
  UNION ALL
  SELECT format('There would be %s %s, but a cluster can have 1024. Choose with -v schema or -v tables.', n, things)
  FROM (
    SELECT 'tables', count(*) FROM :collections c
    UNION ALL SELECT 'indexes', count(*) FROM :indexes i
    UNION ALL SELECT 'references', count(*) FROM :references r WHERE obstacle IS NULL
  ) AS counts (things, n) WHERE n > 1024
) :stop_on_problems \gexec


---- 8. Report ---------------------------------------------------------------------------------------------------------

WITH left_behind (label, note) AS (
  SELECT label, note FROM :lost_indexes l WHERE NOT loses_uniqueness
  UNION
  SELECT label, format('the foreign key %s: %s', name, obstacle)
  FROM :references r JOIN :collections c USING (table_id) WHERE obstacle IS NOT NULL
  UNION
  SELECT label, format('the action of the foreign key %s: it now refuses the delete', name)
  FROM :references r JOIN :collections c USING (table_id) WHERE obstacle IS NULL AND sets_field AND on_delete = 'refuse'
  UNION
  SELECT f.label, format(note, attname, coalesce(default_sql, 'an identity'))
  FROM :fields f JOIN :collections c USING (table_id), LATERAL (SELECT CASE
    WHEN is_generated THEN 'the formula of %s: %s'
    WHEN field = 'id' AND is_serial AND sequence_id IS NOT NULL THEN CASE WHEN counter IS NULL THEN
      'the sequence of %s: this role may not read it, or it is out of range. Ids continue behind the greatest' END
    WHEN field <> 'id' AND (constant IS NOT NULL OR is_timestamp) THEN NULL
    WHEN default_sql IS NOT NULL OR sequence_id IS NOT NULL THEN 'the default of %s: %s'
  END) AS n (note) WHERE note IS NOT NULL
  UNION
  SELECT label, format('the step %s of the sequence of %s: ids now rise by 1', seqincrement, attname)
  FROM :fields f JOIN pg_sequence ON seqrelid = sequence_id
  WHERE field = 'id' AND seqincrement <> 1 AND table_id IN (SELECT table_id FROM :collections c WHERE is_serial)
  UNION
  SELECT label, format('the sharing of the sequence %s: each table now counts by itself', sequence_id::regclass)
  FROM :fields f
  WHERE field = 'id' AND sequence_id IN (SELECT sequence_id FROM :columns c GROUP BY sequence_id HAVING count(*) > 1)
  UNION
  SELECT label, format('the %s %s', thing, name)
  FROM :collections c JOIN :parts p USING (table_id) JOIN (
    SELECT conrelid, 'check', conname FROM pg_constraint WHERE contype = 'c'
    UNION ALL SELECT conrelid, 'unvalidated rule', conname FROM pg_constraint WHERE contype = 'n' AND NOT convalidated
    UNION ALL SELECT tgrelid, 'trigger', tgname FROM pg_trigger WHERE NOT tgisinternal
    UNION ALL SELECT ev_class, 'rule', rulename FROM pg_rewrite
    UNION ALL SELECT polrelid, 'row-level security policy', polname FROM pg_policy
  ) AS things (part_id, thing, name) USING (part_id)
  UNION
  SELECT label, format('the check %s of the domain of %s', conname, attname)
  FROM :fields f JOIN pg_constraint ON contypid = ANY (domains) AND contype = 'c'
  UNION
  SELECT label, format('its place in %s: that table no longer shows its rows', inhparent::regclass)
  FROM :collections c JOIN pg_inherits ON inhrelid = table_id
  UNION
  SELECT label, CASE relkind WHEN 'v' THEN 'a view' WHEN 'm' THEN 'a materialized view' WHEN 'f' THEN 'a foreign table'
    ELSE 'a table of an extension' END
  FROM :other_relations o WHERE table_id NOT IN (SELECT part_id FROM :parts p)
  UNION
  SELECT current_database(), 'the large objects' WHERE EXISTS (SELECT FROM pg_largeobject_metadata)
), converted (label, note) AS (
  SELECT label, 'becomes the collection ' || collection FROM :collections c WHERE collection <> label
  UNION ALL
  SELECT label, 'gets new serial ids, since it has no single key with valid ids' FROM :collections c WHERE has_new_ids
  UNION ALL
  SELECT label, format('also gets the rows of %s, in its own columns', CASE count(*)
    WHEN 1 THEN min(part_id::regclass::text) || ', which inherits from it'
    ELSE count(*) || ' tables that inherit from it' END)
  FROM :collections c JOIN :parts p USING (table_id) WHERE is_inherited GROUP BY label
  UNION ALL
  SELECT label, attname || ' ' || string_agg(note, ', and ') FROM :fields f, LATERAL (VALUES
    (field <> attname, 'becomes ' || field),
    (kind = 'bytea', 'becomes base64'),
    (is_utc AND upper(:'timezone') NOT IN ('', 'UTC'), 'is read as UTC, like its default'),
    (kind = 'bpchar' AND max_length IS DISTINCT FROM 1, 'loses its padding'),
    (has_microseconds, 'keeps its microseconds, so its times have six digits'),
    ('special' = ANY (findings) AND json_format IS NULL, 'has NaN or infinity as text'),
    ('special' = ANY (findings) AND json_format IS NOT NULL,
      'is text, since it has infinity or years outside 1 to 9999'),
    ('nested' = ANY (findings), 'keeps arrays of several dimensions unconverted'),
    (not_null AND 'null' = ANY (findings), 'allows null, since it has some'),
    (choices IS NOT NULL, 'is compared and sorted as text, not in the order of its enum'),
    (typname = 'interval', 'becomes text such as P1DT2H, which is not compared or sorted by its duration'),
    (typname = 'uuid', 'refuses a UUID in capitals or without hyphens'),
    (typname = 'citext', 'is compared and sorted with case, unless you use eqCaseless and collation=caseless'),
    -- The text of these other types has the order and the equality of their values.
    (kind = 'other' AND choices IS NULL AND typname NOT IN
      ('interval', 'citext', 'text', 'varchar', 'name', 'char', 'uuid', 'time', 'xml', 'macaddr', 'bit', 'varbit'),
      'is compared and sorted as text, not as ' || typname)
  ) AS n (applies, note) WHERE applies GROUP BY label, attname
), sections AS (
  SELECT place, heading || string_agg(E'\n  ' || line, '' ORDER BY line) AS section
  FROM (
    SELECT 1, 'Uniqueness that is lost:', label, note FROM :lost_indexes l WHERE loses_uniqueness
    UNION ALL SELECT 2, 'Left behind:', * FROM left_behind
    UNION ALL SELECT 3, 'Converted:', * FROM converted
  ) AS notes (place, heading, label, note), regexp_replace(label || ': ' || note, '[[:cntrl:]]', '?', 'g') AS line
  GROUP BY place, heading
  UNION ALL
  SELECT 4, format('Tables: %s. Rows: %s.', count(*), :document_count) FROM :collections c
)
SELECT string_agg(section, E'\n' ORDER BY place) AS report FROM sections \gset

\warn :report


---- 9. Print the backup -----------------------------------------------------------------------------------------------

-- COPY streams its rows. JSON never has this quote or delimiter, so each line is printed as it is.
\set as_lines 'TO STDOUT (FORMAT csv, QUOTE E''\\x01'', DELIMITER E''\\x02'')'

COPY (SELECT json_build_object('coracle_backup', 11, 'documents', :document_count)) :as_lines;

COPY (
  SELECT json_strip_nulls(
    json_build_object('collection', collection, 'unique', uniqueness, 'collation', ordering, 'index', fields))
  FROM :indexes i JOIN :collections c USING (table_id) ORDER BY collection, fields
) :as_lines;

COPY (
  SELECT json_strip_nulls(json_build_object('collection', collection, 'strict', true, 'table', true,
    'extended', extended::json, 'formats', true, 'schema', schema))
  FROM :schemas s ORDER BY collection
) :as_lines;

COPY (
  SELECT json_build_object('collection', collection, 'counter', counter)
  FROM :collections c WHERE is_serial AND counter > 0 ORDER BY collection
) :as_lines;

COPY (
  SELECT json_build_object('collection', collection, 'references',
    json_object_agg(field, json_build_object('to', parent, 'on_delete', on_delete) ORDER BY field))
  FROM :references r JOIN :collections c USING (table_id) WHERE obstacle IS NULL GROUP BY collection ORDER BY collection
) :as_lines;

SELECT format($$COPY (SELECT '{"collection":"%s","document":' || document || '}' FROM %s) %s$$,
  collection, documents, :'as_lines')
FROM :collections c ORDER BY collection \gexec

-- After any error this line is missing, so `coracle restore` refuses the file.
COPY (SELECT json_build_object('end', true, 'documents', :document_count)) :as_lines;
COMMIT;
