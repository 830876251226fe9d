/**
 * True if a subject is valid in a subscription: non-empty tokens without whitespace, separated by
 * dots. `*` matches one token, and a final `>` matches one or more.
 */
export function isValidSubscriptionSubject(subject: string): boolean {
  const tokens = subject.split('.');
  return tokens.every(
    (token, at) => token !== '' && !/\s/.test(token) && (token !== '>' || at === tokens.length - 1),
  );
}

/** True if a subject is valid and has no wildcards, as PUB requires. */
export function isLiteralSubject(subject: string): boolean {
  return isValidSubscriptionSubject(subject) && !/(^|\.)[*>](\.|$)/.test(subject);
}

/**
 * True if a subscription pattern matches a published subject. Intended for single checks, not for
 * the hot path.
 */
export function subjectMatches(pattern: string, subject: string): boolean {
  const wanted = pattern.split('.');
  const given = subject.split('.');
  for (let at = 0; at < wanted.length; at += 1) {
    if (wanted[at] === '>') return given.length > at;
    if (at >= given.length) return false;
    if (wanted[at] !== '*' && wanted[at] !== given[at]) return false;
  }
  return wanted.length === given.length;
}
