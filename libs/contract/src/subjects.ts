import { invalidField } from './faults.js';

/**
 * Every NATS subject of the service, made in one place. Tokens given here are already validated.
 */
export function subjectsUnder(prefix: string) {
  return {
    prefix,
    command: (namespace: string, command: string) => `${prefix}.cmd.${namespace}.${command}`,
    commands: `${prefix}.cmd.*.*`,
    /** The same for a client that is to be known: the broker lets `user` alone publish there. */
    commandBy: (user: string, namespace: string, command: string) =>
      `${prefix}.by.${user}.${namespace}.${command}`,
    commandsBy: `${prefix}.by.*.*.*`,
    query: (namespace: string, query: string) => `${prefix}.query.${namespace}.${query}`,
    queries: `${prefix}.query.*.*`,
    leaderCommand: (partition: number) => `${prefix}.p.${partition}.cmd`,
    leaderQuery: (partition: number) => `${prefix}.p.${partition}.query`,
    /** From the node that knows who sent the command. For nodes alone: clients get `p.*.cmd`. */
    provedCommand: (partition: number, provedBy: string) =>
      `${prefix}.p.${partition}.cmd.by.${subjectToken(provedBy)}`,
    provedCommands: (partition: number) => `${prefix}.p.${partition}.cmd.by.*`,
    /** Rows of the audit of one node as they are stored: for operators. */
    audit: (node: string, kind: string) => `${prefix}.audit.${node}.${kind}`,
    watch: (namespace: string) => `${prefix}.watch.${namespace}`,
    watches: `${prefix}.watch.*`,
    event: (namespace: string, kind: string, id: string) =>
      `${prefix}.evt.${namespace}.${kind}.${tokensOf(id)}`,
    admin: (node: string, noun: string, verb: string) => `${prefix}.admin.${node}.${noun}.${verb}`,
    adminOf: (node: string) => `${prefix}.admin.${node}.*.*`,
    /** Administration that nodes ask of one another; operators have no permission for it. */
    peer: (node: string, noun: string, verb: string) => `${prefix}.p.${node}.${noun}.${verb}`,
    peerOf: (node: string) => `${prefix}.p.${node}.*.*`,
    raft: (cluster: string, node: string) => `${prefix}.raft.${cluster}.${node}`,
    hints: (cluster: string, topic: string) => `${prefix}.raft.${cluster}.hints.${topic}`,
  } as const;
}

export type Subjects = ReturnType<typeof subjectsUnder>;

/** Matches what may stand as a namespace, node or cluster name. */
export const NAME_TOKEN = /^[A-Za-z0-9_-]{1,64}$/;

export const NAME_RULE = 'must be 1 to 64 of A-Z a-z 0-9 _ -';

/** Throws INVALID_ARGUMENT for what is none. */
export function mustBeName(field: string, text: string): string {
  if (NAME_TOKEN.test(text)) return text;
  throw invalidField(field, NAME_RULE);
}

/** Where a query or a watch names its namespace: all of them. No record can lie there. */
export const ALL_NAMESPACES = '_all';

const BY_NAMESPACE = '.{namespace}';

/** Where clients are answered if nothing else is said: a node may insist on it, and none minds. */
export const INBOX_PREFIX = `_INBOX${BY_NAMESPACE}`;

/** Whether a prefix of inboxes, as settings give it, ends with a place for the namespace. */
export const isByNamespace = (prefix: string): boolean => prefix.endsWith(BY_NAMESPACE);

/** Where the inboxes lie of those who ask about a namespace; null: what all have in common. */
export function inboxPrefixOf(prefix: string, namespace: string | null): string {
  if (!isByNamespace(prefix)) return prefix;
  const common = prefix.slice(0, -BY_NAMESPACE.length);
  return namespace === null ? common : `${common}.${namespace}`;
}

/**
 * Percent-encodes what a NATS subject token cannot hold (dots, wildcards, white space, `%`) and
 * what `encodeURIComponent` does, in upper case as RFC 3986 has it: `decodeURIComponent` reads it.
 */
export function subjectToken(text: string): string {
  if (NAME_TOKEN.test(text)) return text;
  const hexOf = (char: string): string => char.charCodeAt(0).toString(16).toUpperCase();
  return encodeURIComponent(text).replace(/[.*>!'()~]/g, (char) => `%${hexOf(char)}`);
}

/** The parts of an id as tokens; most need no escapes. */
const tokensOf = (id: string): string =>
  /[^\w/-]/.test(id) ? id.split('/').map(subjectToken).join('.') : id.replaceAll('/', '.');

/** What `subjectToken` made a token of; any other token as it is. */
export function subjectText(token: string): string {
  try {
    return decodeURIComponent(token);
  } catch {
    return token;
  }
}
