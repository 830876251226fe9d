import { InboxRequester } from '../peers/inbox-requester.js';
import { nodeNameOfRecord } from '../peers/metad/client.js';
import { namespace } from '../peers/metad/records.js';

/**
 * `any` reads the tables as they are. `linearizable` waits until they include all earlier commands.
 */
type Consistency = 'any' | 'linearizable';

/** Sends indexed list queries, each for the items with a different `node` value. */
export class ListClient {
  private asked = 0;

  private constructor(private readonly requester: InboxRequester) {}

  static async connect(url: string): Promise<ListClient> {
    return new ListClient(await InboxRequester.connect([url]));
  }

  close(): Promise<void> {
    return this.requester.close();
  }

  /**
   * Alternates between the two consistency levels until `work` settles, and returns the latencies
   * in milliseconds. Throws if a query returns no items.
   */
  async askWhile(work: Promise<unknown>): Promise<Readonly<Record<Consistency, number[]>>> {
    const took: Record<Consistency, number[]> = { any: [], linearizable: [] };
    let isOver = false;
    const done = work.finally(() => (isOver = true));
    while (!isOver) {
      took.any.push(await this.ask('any'));
      took.linearizable.push(await this.ask('linearizable'));
    }
    await done;
    return took;
  }

  private async ask(consistency: Consistency): Promise<number> {
    const params = { node: nodeNameOfRecord(this.asked) };
    this.asked += 1;
    const body = JSON.stringify({ params, consistency, limit: 50 });
    const began = performance.now();
    const answer = await this.requester.ask(`metad.v1.query.${namespace}.ListItems`, body);
    const ms = performance.now() - began;
    const { items } = JSON.parse(answer.string()) as { readonly items?: readonly object[] };
    if (!items?.length)
      throw new Error(`the list query returned no items: ${answer.string().slice(0, 200)}`);
    return ms;
  }
}
