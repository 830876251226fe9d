/**
 * These types are reachable from the published declarations. They must not import types from `pg`,
 * because applications do not have `@types/pg`.
 */
import type { DetailedPeerCertificate } from 'node:tls';
import type { ConnectionTarget } from './connection-url.js';

/** What a node needs to know about the server at the other end of a connection. */
export interface ServerDescription {
  /** PostgreSQL itself, a transaction pooler such as PgBouncer, or the embedded PGlite. */
  readonly backend: 'direct' | 'pooler' | 'pglite';
  /** Assignments for `SET` that override the defaults of the server, the database and the role. */
  readonly settings: readonly string[];
}

/** A server that has passed `checkServer`, and the options with which to connect to it. */
export interface UsableServer extends ServerDescription {
  readonly config: ConnectionTarget['config'];
  /** The certificate that the server presented, or null without TLS. */
  readonly certificate: DetailedPeerCertificate | null;
}

/** The server encodings that can store every string. SQL_ASCII stores UTF-8 bytes unchanged. */
export const USABLE_ENCODINGS: readonly string[] = ['UTF8', 'SQL_ASCII'];
