import type { BrokerRole } from './broker-roles.js';

const subjectColumnsMax = 88;

/** Returns a string of nats-server's configuration format, in which `$` names no variable. */
export function quote(text: string): string {
  const escape = (char: string): string =>
    Buffer.from(char).toString('hex').replace(/../g, '\\x$&');
  return `"${text.replace(/["\\\p{Cc}]/gu, escape)}"`;
}

/** Returns the lines of `body`, indented between an opening and a closing line. */
export const block = (open: string, body: readonly string[], close: string): string[] => [
  open,
  ...body.map((line) => line && `  ${line}`),
  close,
];

/**
 * Returns the lines of an entry of `users`. The permissions are part of the entry and not a
 * variable, because nats-server rejects an unused variable, and takes one such as `OPERATOR` for a
 * setting. An entry can therefore be removed, or moved into an account.
 */
export function renderUser(login: string, role: BrokerRole): string[] {
  const permissions = [
    ...renderPermission('publish', role.publish),
    ...renderPermission('subscribe', role.subscribe, role.denySubscribe),
    ...(role.allowResponses === true ? ['allow_responses: { max: 1, expires: "1m" }'] : []),
  ];
  return block(`{ ${login}, permissions: {`, permissions, '} }');
}

function renderPermission(
  action: string,
  allowed: readonly string[],
  denied?: readonly string[],
): string[] {
  const open = `${action}: { allow: [`;
  const close = denied === undefined ? '] }' : `], deny: [ ${denied.map(quote).join(', ')} ] }`;
  const subjects = allowed.map(quote).join(', ');
  if (open.length + subjects.length <= subjectColumnsMax) return [`${open} ${subjects} ${close}`];
  const lines: string[] = [];
  for (const subject of subjects.split(' ')) {
    const last = lines.at(-1);
    if (last === undefined || last.length + subject.length >= subjectColumnsMax)
      lines.push(subject);
    else lines[lines.length - 1] = `${last} ${subject}`;
  }
  return block(open, lines, close);
}
