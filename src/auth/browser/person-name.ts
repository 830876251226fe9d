const nameCharsMax = 128;

/**
 * What people call somebody, for the audit and for the page. An address that the provider has not
 * verified may be anybody's, and so may a name that is made of it: then the subject stands for it.
 */
export function personName(claims: Readonly<Record<string, unknown>>): string {
  const { email, email_verified: verified, preferred_username: username, sub } = claims;
  const known = String(verified) === 'false' ? [] : [email, username];
  const name = [...known, sub].find((each) => typeof each === 'string' && each !== '') as string;
  return name.replace(/[^\p{L}\p{N}.@+_-]/gu, '_').slice(0, nameCharsMax);
}

/** Of a token that a page holds, unproved; null when it is none that a provider has made. */
export function nameInToken(token: string): string | null {
  const [, payload, signature] = token.split('.');
  if (payload === undefined || signature === undefined) return null;
  try {
    const text = atob(payload.replaceAll('-', '+').replaceAll('_', '/'));
    const bytes = Uint8Array.from(text, (char) => char.charCodeAt(0));
    return personName(JSON.parse(new TextDecoder().decode(bytes)) as Record<string, unknown>);
  } catch {
    return null;
  }
}
