/**
 * The ways in which a caller can authenticate. An HTTP caller uses a token, a sign-in at an
 * identity provider (`person`) or a client certificate. A NATS caller publishes to a subject that
 * contains its user name, and the broker's permissions ensure that no other user can publish there.
 */
const AUTH_METHODS = ['token', 'person', 'certificate', 'nats'] as const;
export type AuthMethod = (typeof AUTH_METHODS)[number];

const nameCharsMax = 128;

/**
 * Formats an authenticated identity, such as `token:billing`, for the `provedBy` field. The name is
 * truncated and its control characters are replaced, so that it is safe in tables and log lines.
 */
export const formatIdentity = (proof: AuthMethod, name: string): string =>
  `${proof}:${name.slice(0, nameCharsMax).replace(/[\p{Cc}\p{Cs}]/gu, '\u{fffd}')}`;

const IDENTITY_PATTERN = new RegExp(
  `^(${AUTH_METHODS.join('|')}):[^\\p{Cc}\\p{Cs}]{1,${nameCharsMax}}$`,
  'u',
);

/** Returns true if the string has the format that `formatIdentity` produces. */
export const isAuthenticatedIdentity = (text: string): boolean => IDENTITY_PATTERN.test(text);

const RESERVED_PREFIX_PATTERN = new RegExp(`^\\s*(${AUTH_METHODS.join('|')})\\s*:`, 'i');

/** Returns true if a caller-supplied name could be mistaken for an authenticated identity. */
export const hasReservedIdentityPrefix = (claimed: string): boolean =>
  RESERVED_PREFIX_PATTERN.test(claimed);

export const RESERVED_IDENTITY_PREFIX_MESSAGE = `must not begin with ${AUTH_METHODS.map((proof) => `${proof}:`).join(', ')}`;
