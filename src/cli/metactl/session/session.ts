import { MetadError, type ClientOptions, type MetadClient } from '@metad/client';
import { NAME_TOKEN, subjectsUnder, type QueryReply } from '@metad/contract';
import { NoAnswer, NobodyAnswers, UsageError } from '../../errors.js';
import { ServiceRequester } from '../../service-requester.js';
import { Printer, type OutputFormat } from '../output/printer.js';
import type { Row } from '../output/table.js';
import { standingOf } from './context.js';
import { Kinds } from './kinds.js';

/** Flags of every verb that talks to the cluster. */
interface SessionValues {
  readonly namespace?: string;
  readonly output?: OutputFormat;
  readonly context?: string;
  readonly timeout?: number;
}

/** What a node said, or why it said nothing. */
interface NodeAnswer {
  readonly node: string;
  readonly reply: Row;
  readonly error: string | null;
}

/** What is kept in the tables' schema, and so known to all nodes that write it. */
const OF_SCHEMA: ReadonlySet<string> = new Set(['job', 'dead-letter']);

/** For one request. */
export const timeoutMsDefault = 10_000;

/**
 * One run of metactl: a connection, what to ask through it, and where answers go. Queries and
 * administration are one attempt each, so that a person learns at once what is wrong; commands go
 * through the client library, which repeats them.
 */
export class Session {
  readonly printer: Printer;
  readonly kinds = new Kinds((verb, body) => this.admin('_any', 'kind', verb, body));
  private readonly prefix = process.env['METAD_SUBJECT_PREFIX'] || 'metad.v1';
  private readonly subjects = subjectsUnder(this.prefix);

  private constructor(
    private readonly requester: ServiceRequester,
    private readonly values: SessionValues,
    /** Null when nobody has said which. */
    readonly namespaceOrNull: string | null,
  ) {
    this.printer = new Printer(values.output);
  }

  /** Connects, runs `body`, and closes the connection whatever happened. */
  static async run(
    values: SessionValues,
    body: (session: Session) => Promise<void>,
  ): Promise<void> {
    const { broker, namespace } = standingOf(values.context, process.env);
    const requester = await ServiceRequester.open(broker, 'metactl');
    try {
      await body(new Session(requester, values, values.namespace ?? namespace ?? null));
    } finally {
      await requester.close();
    }
  }

  get namespace(): string {
    if (this.namespaceOrNull !== null) return subjectNameOf('namespace', this.namespaceOrNull);
    throw new UsageError('which namespace? Write -n <name>, or set METAD_NAMESPACE');
  }

  client(options: Partial<ClientOptions> = {}): Promise<MetadClient> {
    const { namespace = this.namespace, ...rest } = options;
    const user = process.env['METAD_USER'] || undefined;
    const proof = user === undefined ? {} : { user: subjectNameOf('user', user) };
    return this.requester.client(namespace, this.prefix, { ...proof, ...rest });
  }

  async query(name: string, request: object): Promise<QueryReply> {
    const { namespace } = this;
    const subject = this.subjects.query(namespace, subjectNameOf('query', name));
    return (await this.request(subject, request, namespace)) as unknown as QueryReply;
  }

  /** `node` is a name, or `_any`. */
  async admin(node: string, noun: string, verb: string, body: object = {}): Promise<Row> {
    try {
      return await this.request(this.subjects.admin(subjectNameOf('node', node), noun, verb), body);
    } catch (error) {
      if (node === '_any' || !(error instanceof NobodyAnswers)) throw error;
      throw new NobodyAnswers(`node ${node} does not answer; metactl node list: which nodes do`);
    }
  }

  /** The same; null while the node is away. */
  async adminOrNull(...question: Parameters<Session['admin']>): Promise<Row | null> {
    try {
      return await this.admin(...question);
    } catch (error) {
      if (error instanceof NobodyAnswers || error instanceof NoAnswer) return null;
      throw error;
    }
  }

  /** The nodes that replicate the system partition, sorted. Any of them knows. */
  async nodes(by = '_any'): Promise<string[]> {
    const [system] = rowsOf(await this.admin(by, 'partition', 'describe', { partition: 0 }));
    const { voters = [], learners = [] } = (system ?? {}) as Readonly<Record<string, string[]>>;
    return [...new Set([...voters, ...learners])].sort();
  }

  /** One node of each schema: nodes that write the same tables know the same jobs and letters. */
  async writers(): Promise<string[]> {
    const answers = await this.each(undefined, 'schema', 'show');
    const covered = new Set<unknown>();
    return answers.flatMap(({ node, reply }) => {
      if (covered.has(node)) return [];
      const { nodes } = reply;
      for (const each of Array.isArray(nodes) ? nodes : []) covered.add(each);
      return [node];
    });
  }

  /**
   * Asks `node`, whose failure is then the answer, or else every node at once. That one of them
   * does not know a job or a projection says nothing of the others: only if all fail is the first
   * failure thrown.
   */
  async each(
    node: string | undefined,
    noun: string,
    verb: string,
    body: object = {},
  ): Promise<NodeAnswer[]> {
    const all = (): Promise<string[]> => (OF_SCHEMA.has(noun) ? this.writers() : this.nodes());
    return this.among(node === undefined ? await all() : [node], noun, verb, body);
  }

  async among(
    nodes: readonly string[],
    noun: string,
    verb: string,
    body: object = {},
  ): Promise<NodeAnswer[]> {
    const answers = await Promise.allSettled(
      nodes.map((each) => this.admin(each, noun, verb, body)),
    );
    const [first] = answers;
    if (first?.status === 'rejected' && answers.every(({ status }) => status === 'rejected')) {
      throw first.reason;
    }
    return answers.flatMap((answer, at): NodeAnswer[] => {
      const of = nodes[at] ?? '';
      if (answer.status === 'fulfilled') return [{ node: of, reply: answer.value, error: null }];
      const reason = answer.reason as Error;
      if (reason instanceof MetadError && reason.status === 404) return [];
      const error = reason instanceof NobodyAnswers ? 'not reachable' : reason.message;
      return [{ node: of, reply: {}, error }];
    });
  }

  private async request(subject: string, body: object, namespace?: string): Promise<Row> {
    const { timeout = timeoutMsDefault } = this.values;
    return (await this.requester.request(subject, body, timeout, namespace)) as Row;
  }
}

/** The `items` of a reply, as rows. */
export const rowsOf = ({ items }: Row): readonly Row[] =>
  Array.isArray(items) ? (items as readonly Row[]) : [];

/** The items of every node with its name, or its whole answer, or why there is none. */
export const rowsByNode = (answers: readonly NodeAnswer[]): readonly Row[] =>
  answers.flatMap(({ node, reply, error }): readonly Row[] => {
    if (error !== null) return [{ node, error }];
    const rows = Array.isArray(reply['items']) ? rowsOf(reply) : [reply];
    return rows.map((row) => ({ node, ...row }));
  });

/** What becomes part of a subject must be one token, or the request would go somewhere else. */
export function subjectNameOf(what: string, text: string): string {
  if (NAME_TOKEN.test(text)) return text;
  throw new UsageError(`"${text}" is no ${what}: letters, digits, _ and - only, at most 64`);
}
