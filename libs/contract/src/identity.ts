/**
 * The authentication methods. An HTTP caller uses a token, a sign-in at an identity provider
 * (`person`) or a client certificate. A NATS caller uses a subject to which the broker lets only
 * that user publish.
 */
const PROOFS = ['token', 'person', 'certificate', 'nats'] as const;
export type Proof = (typeof PROOFS)[number];

const nameCharsMax = 128;

/**
 * Formats an authenticated identity, such as `token:billing`, for the `provedBy` field. The name is
 * truncated and its control characters are replaced, so that it is safe in tables and log lines.
 */
export const provedName = (proof: Proof, name: string): string =>
  `${proof}:${name.slice(0, nameCharsMax).replace(/[\p{Cc}\p{Cs}]/gu, '\u{fffd}')}`;

const PROVED = new RegExp(`^(${PROOFS.join('|')}):[^\\p{Cc}\\p{Cs}]{1,${nameCharsMax}}$`, 'u');

/** Returns true if the string has the format that `formatIdentity` produces. */
export const isProvedName = (text: string): boolean => PROVED.test(text);

const LOOKS_PROVED = new RegExp(`^\\s*(${PROOFS.join('|')})\\s*:`, 'i');

/** Returns true if a caller-supplied name could be mistaken for an authenticated identity. */
export const looksProved = (claimed: string): boolean => LOOKS_PROVED.test(claimed);

export const CLAIM_RULE = `must not begin with ${PROOFS.map((proof) => `${proof}:`).join(', ')}`;
