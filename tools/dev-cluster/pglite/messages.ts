/** Reads and writes the messages of PostgreSQL's protocol that the pooler must understand. */
import { protocol } from '@electric-sql/pglite';

/** The startup message has no type and begins with its length, whose first byte is zero. */
export const STARTUP = '\0';
export const PARSE = 'P';
export const QUERY = 'Q';
export const TERMINATE = 'X';

const CANCEL_REQUEST = Buffer.from('0000001004d2162e', 'hex');
/** The ReadyForQuery message when no transaction is open. */
const READY_AND_IDLE = Buffer.from('Z\0\0\0\x05I');
const QUERY_CANCELED = '57014';

const COPY_IN = /(?:^|;)\s*COPY\b[^;]*\bFROM\s+STD(?:IN|OUT)\b/i;
const REJECT_COPY_IN = `DO $$ BEGIN RAISE feature_not_supported
  USING MESSAGE = 'PGlite does not support COPY FROM STDIN; use INSERT'; END $$`;
const COMMENT_OR_QUOTED = /--.*|\/\*[^]*?\*\/|\bE'(?:[^'\\]|\\[^])*'|'[^']*'|"[^"]*"/gi;

export const typeOf = (message: Uint8Array): string => String.fromCharCode(message[0] ?? 0xff);

/** Checks the type and length of a client's message, because an error in either is FATAL. */
export const isWellFormed = (message: Uint8Array): boolean =>
  'QPBDECHSFXdcf'.includes(typeOf(message)) &&
  message.length >= 5 &&
  new DataView(message.buffer, message.byteOffset).getInt32(1) === message.length - 1;

/** Parse, Bind, Describe, Execute and Close need no response before the next Sync or Flush. */
export const needsResponse = (message: Uint8Array): boolean => !'PBDEC'.includes(typeOf(message));

export const isCancelRequest = (data: Buffer): boolean =>
  data.length === 16 && data.subarray(0, 8).equals(CANCEL_REQUEST);

export const endsIdle = (response: Buffer): boolean =>
  response.subarray(-READY_AND_IDLE.length).equals(READY_AND_IDLE);

export const applicationNameOf = (startup: Uint8Array): string =>
  /\0application_name\0([^\0]*)/.exec(Buffer.from(startup).toString())?.[1] ?? '';

const stringsOf = (message: Uint8Array): string[] =>
  Buffer.from(message).toString('utf8', 5).split('\0', 2);

export const statementNameOf = (parse: Uint8Array): string => stringsOf(parse)[0] ?? '';

/** Returns the SQL of a Query or Parse message, without comments and quoted text. */
export function sqlOf(message: Uint8Array): string {
  const type = typeOf(message);
  if (type !== QUERY && type !== PARSE) return '';
  return (stringsOf(message)[type === QUERY ? 0 : 1] ?? '').replace(COMMENT_OR_QUOTED, ' ');
}

/**
 * Replaces `COPY … FROM STDIN`, which psql's `\copy` sends, with a statement that raises an error.
 * PGlite exits when a statement waits for data from the client.
 */
export function withoutCopyIn(message: Uint8Array): Uint8Array {
  if (!COPY_IN.test(sqlOf(message))) return message;
  return typeOf(message) === QUERY
    ? protocol.serialize.query(REJECT_COPY_IN)
    : protocol.serialize.parse({ name: statementNameOf(message), text: REJECT_COPY_IN });
}

export function errorResponse(severity: 'ERROR' | 'FATAL', code: string, text: string): Buffer {
  const message = Buffer.from(`E\0\0\0\0S${severity}\0V${severity}\0C${code}\0M${text}\0\0`);
  message.writeInt32BE(message.length - 1, 1);
  return message;
}

/** Replaces the text of a cancellation, which PostgreSQL attributes to a request of the user. */
export function withCancelReason(response: Buffer, text: string): Buffer {
  for (let at = 0; at < response.length;) {
    const end = at + 1 + response.readInt32BE(at + 1);
    const message = response.subarray(at, end);
    if (typeOf(message) === 'E' && message.includes(`\0C${QUERY_CANCELED}\0`)) {
      const error = errorResponse('ERROR', QUERY_CANCELED, text);
      return Buffer.concat([response.subarray(0, at), error, response.subarray(end)]);
    }
    at = end;
  }
  return response;
}
