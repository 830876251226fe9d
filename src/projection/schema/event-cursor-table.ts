/**
 * SQL that creates the table of event delivery cursors. A node runs it only if its application has
 * event handlers. It is kept out of the migrations so that clusters without event handlers need no
 * schema upgrade. `schema print` always includes it, for roles that may not create tables.
 */
export const CREATE_EVENT_CURSOR_TABLE_SQL = `CREATE TABLE IF NOT EXISTS _event_cursor (
  incarnation text,
  partition integer,
  index bigint NOT NULL,
  holder text,
  held_until timestamptz,
  PRIMARY KEY (incarnation, partition)
)`;
