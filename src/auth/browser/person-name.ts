const nameCharsMax = 128;

/**
 * Returns a user's display name for the audit log and the dashboard, from the claims of an OpenID
 * token. The email address or username is preferred. If the token says that the email address is
 * unverified, the `sub` claim is used instead, because anyone could have entered that address.
 */
export function userDisplayName(claims: Readonly<Record<string, unknown>>): string {
  const { email, email_verified: verified, preferred_username: username, sub } = claims;
  const known = String(verified) === 'false' ? [] : [email, username];
  const name = [...known, sub].find((each) => typeof each === 'string' && each !== '') as string;
  return name.replace(/[^\p{L}\p{N}.@+_-]/gu, '_').slice(0, nameCharsMax);
}

/** Returns the claims of a JWT without verifying it. Throws if the token is not a JWT. */
export function readUnverifiedClaims(token: string): Readonly<Record<string, unknown>> {
  const [, payload, signature] = token.split('.');
  if (payload === undefined || signature === undefined) throw new Error('the token is not a JWT');
  const text = atob(payload.replaceAll('-', '+').replaceAll('_', '/'));
  const bytes = Uint8Array.from(text, (char) => char.charCodeAt(0));
  return JSON.parse(new TextDecoder().decode(bytes)) as Record<string, unknown>;
}

/** Returns the user name in a JWT without verifying it, or null if the token is not a JWT. */
export function readUserNameFromToken(token: string): string | null {
  try {
    return userDisplayName(readUnverifiedClaims(token));
  } catch {
    return null;
  }
}
