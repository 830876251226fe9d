import { invalidFieldError } from './field-errors.js';

/** Returns builders for every NATS subject of the service. Callers must pass validated tokens. */
export function createNatsSubjectBuilders(prefix: string) {
  return {
    prefix,
    command: (namespace: string, command: string) => `${prefix}.cmd.${namespace}.${command}`,
    commands: `${prefix}.cmd.*.*`,
    /** Subject for authenticated commands. The broker lets only `user` publish to it. */
    commandBy: (user: string, namespace: string, command: string) =>
      `${prefix}.by.${user}.${namespace}.${command}`,
    commandsBy: `${prefix}.by.*.*.*`,
    query: (namespace: string, query: string) => `${prefix}.query.${namespace}.${query}`,
    queries: `${prefix}.query.*.*`,
    /** Subject for the clear values of a kind's secret fields. */
    reveal: (namespace: string, kind: string) => `${prefix}.reveal.${namespace}.${kind}`,
    reveals: `${prefix}.reveal.*.*`,
    leaderCommand: (partition: number) => `${prefix}.p.${partition}.cmd`,
    leaderQuery: (partition: number) => `${prefix}.p.${partition}.query`,
    /**
     * Subject on which a node forwards a command to the partition leader, together with the
     * authenticated identity of the client. Only nodes may publish to this subject. Clients may
     * publish only to `p.*.cmd`, which carries no identity.
     */
    provedCommand: (partition: number, provedBy: string) =>
      `${prefix}.p.${partition}.cmd.by.${encodeSubjectToken(provedBy)}`,
    provedCommands: (partition: number) => `${prefix}.p.${partition}.cmd.by.*`,
    /**
     * Subject on which a node publishes each audit log record that it has stored, so that operators
     * can subscribe to the audit log.
     */
    audit: (node: string, kind: string) => `${prefix}.audit.${node}.${kind}`,
    watch: (namespace: string) => `${prefix}.watch.${namespace}`,
    watches: `${prefix}.watch.*`,
    /** Subject for the watches of one kind, which a broker can grant without the other kinds. */
    kindWatch: (namespace: string, kind: string) => `${prefix}.watch.${namespace}.${kind}`,
    kindWatches: `${prefix}.watch.*.*`,
    event: (namespace: string, kind: string, id: string) =>
      `${prefix}.evt.${namespace}.${kind}.${tokensOf(id)}`,
    admin: (node: string, noun: string, verb: string) => `${prefix}.admin.${node}.${noun}.${verb}`,
    adminOf: (node: string) => `${prefix}.admin.${node}.*.*`,
    /**
     * Subject for administrative requests from one node to another. The broker's permissions do not
     * let operators publish to this subject.
     */
    peer: (node: string, noun: string, verb: string) => `${prefix}.p.${node}.${noun}.${verb}`,
    peerOf: (node: string) => `${prefix}.p.${node}.*.*`,
    raft: (cluster: string, node: string) => `${prefix}.raft.${cluster}.${node}`,
    hints: (cluster: string, topic: string) => `${prefix}.raft.${cluster}.hints.${topic}`,
  } as const;
}

export type NatsSubjectBuilders = ReturnType<typeof createNatsSubjectBuilders>;

/** Matches a valid namespace, node or cluster name. */
export const NAME_PATTERN = /^[A-Za-z0-9_-]{1,64}$/;

export const INVALID_NAME_MESSAGE = 'must be 1 to 64 of the characters A-Z a-z 0-9 _ -';

/** Returns a namespace, node or cluster name if it is valid. Throws INVALID_ARGUMENT otherwise. */
export function requireValidName(field: string, text: string): string {
  if (NAME_PATTERN.test(text)) return text;
  throw invalidFieldError(field, INVALID_NAME_MESSAGE);
}

/** The namespace with which a query or watch selects all namespaces. It cannot hold records. */
export const ALL_NAMESPACES = '_all';

const BY_NAMESPACE = '.{namespace}';

/**
 * The default prefix of the NATS reply subjects that clients use. `{namespace}` stands for the
 * request's namespace. Nodes always accept reply subjects with this prefix, and can be configured
 * to reject all others.
 */
export const INBOX_PREFIX = `_INBOX${BY_NAMESPACE}`;

/** Returns true if a configured inbox prefix ends with the `{namespace}` placeholder. */
export const hasNamespacePlaceholder = (prefix: string): boolean => prefix.endsWith(BY_NAMESPACE);

/**
 * Returns true if an inbox prefix continues after the placeholder, as `_INBOX.{namespace}.backend`
 * does. Such a prefix belongs to a login for all namespaces.
 */
export const isInboxPrefixOfAllNamespaces = (prefix: string): boolean =>
  prefix.includes(`${BY_NAMESPACE}.`);

/**
 * Returns the prefix of reply subjects for requests to a namespace. For a null namespace, returns
 * the part of the prefix that all namespaces share.
 */
export function replyInboxPrefixForNamespace(prefix: string, namespace: string | null): string {
  const at = `${prefix}.`.lastIndexOf(`${BY_NAMESPACE}.`);
  if (at < 0) return prefix;
  const common = prefix.slice(0, at);
  if (namespace === null) return common;
  return `${common}.${namespace}${prefix.slice(at + BY_NAMESPACE.length)}`;
}

/**
 * Percent-encodes a string for use as a NATS subject token. It escapes dots, wildcards and
 * everything that `encodeURIComponent` escapes, with upper-case hex digits as in RFC 3986, so that
 * `decodeURIComponent` reverses it.
 */
export function encodeSubjectToken(text: string): string {
  if (NAME_PATTERN.test(text)) return text;
  const hexOf = (char: string): string => char.charCodeAt(0).toString(16).toUpperCase();
  return encodeURIComponent(text).replace(/[.*>!'()~]/g, (char) => `%${hexOf(char)}`);
}

/** Converts the `/`-separated parts of a record id to subject tokens. Most ids need no escaping. */
const tokensOf = (id: string): string =>
  /[^\w/-]/.test(id) ? id.split('/').map(encodeSubjectToken).join('.') : id.replace(/\//g, '.');

/**
 * Decodes a percent-encoded subject token. A token that cannot be decoded is returned unchanged.
 */
export function decodeSubjectToken(token: string): string {
  try {
    return decodeURIComponent(token);
  } catch {
    return token;
  }
}
