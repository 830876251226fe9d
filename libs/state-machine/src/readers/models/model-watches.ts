import type {
  ModelAnswer,
  ModelQuestion,
  ModelRequest,
  ReadModelCondition,
  ReadModelIdentity,
} from '@metad/contract';
import type { Clock } from '@metad/foundation';
import type { ModelOrder, ModelSurveyRequest, SurveyedModel } from '../reader-ports.js';

/** An instance reports its condition within 700 ms, even if its database does not answer. */
const statusMsMax = 1_000;
const actionMsMax = 5_000;
/** Maximum number of unanswered requests of one instance. Further ones are not sent. */
const pendingMax = 32;

export interface AskingWatch {
  isEnded(): boolean;
  /** Returns false if the watch cannot carry a message now. */
  send(question: ModelQuestion): boolean;
}

/** The watch without events by which one instance of a read model receives requests from this node. */
export class ModelWatch {
  private readonly pending = new Map<string, (answer: ModelAnswer | null) => void>();
  private asked = 0;

  constructor(
    readonly namespace: string,
    readonly model: ReadModelIdentity,
    /** Tells the instance from the others on this node. */
    readonly number: number,
    readonly watch: AskingWatch,
    private readonly clock: Clock,
  ) {}

  /** Resolves with null if the instance does not answer in time. */
  ask(request: ModelRequest): Promise<ModelAnswer | null> {
    if (this.pending.size >= pendingMax) return Promise.resolve(null);
    const token = String((this.asked += 1));
    return new Promise((resolve) => {
      const end = (answer: ModelAnswer | null): void => {
        cancel();
        this.pending.delete(token);
        resolve(answer);
      };
      const timeoutMs = request.action === 'status' ? statusMsMax : actionMsMax;
      const cancel = this.clock.after(timeoutMs, () => end(null));
      this.pending.set(token, end);
      if (!this.watch.send({ token, request })) end(null);
    });
  }

  recordAnswer(token: string, answer: ModelAnswer): void {
    this.pending.get(token)?.(answer);
  }
}

/** The instances of read models that are connected to this node. */
export class ModelWatches {
  private readonly watches = new Set<ModelWatch>();
  private attached = 0;

  constructor(private readonly clock: Clock) {}

  attach(namespace: string, model: ReadModelIdentity, watch: AskingWatch): ModelWatch {
    const attached = new ModelWatch(namespace, model, (this.attached += 1), watch, this.clock);
    this.watches.add(attached);
    return attached;
  }

  open(): ModelWatch[] {
    for (const one of this.watches) if (one.watch.isEnded()) this.watches.delete(one);
    return [...this.watches];
  }

  /** Asks all instances of the given versions, and returns one answer for each version that has any. */
  async survey({ namespace, ids, position }: ModelSurveyRequest): Promise<SurveyedModel[]> {
    const selected = this.open().filter(
      (one) => one.namespace === namespace && ids.includes(one.model.id),
    );
    const answers = selected.map(async (one): Promise<SurveyedModel> => {
      const condition = (await one.ask({ action: 'status', position }))?.condition ?? null;
      const instances = one.watch.isEnded() ? 0 : 1;
      return { id: one.model.id, instances, instance: one.number, condition };
    });
    return mergeAnswers(await Promise.all(answers));
  }

  async pass({ namespace, id, instance, request }: ModelOrder): Promise<ModelAnswer | null> {
    const isMeant = (one: ModelWatch): boolean =>
      one.number === instance && one.namespace === namespace && one.model.id === id;
    return (await this.open().find(isMeant)?.ask(request)) ?? null;
  }
}

/** The instances share their state. If only some of them fail, the others keep the model going. */
function rankOf(condition: ReadModelCondition | null): number {
  if (condition === null) return 0;
  return (condition.stateOfOthers ?? condition.state) === 'failing' ? 1 : 2;
}

/** Keeps the best answer for each version, and adds up its instances. */
export function mergeAnswers<Answer extends SurveyedModel>(answers: readonly Answer[]): Answer[] {
  const byId = new Map<string, Answer>();
  for (const answer of answers) {
    const known = byId.get(answer.id);
    const best = known && rankOf(known.condition) >= rankOf(answer.condition) ? known : answer;
    byId.set(answer.id, { ...best, instances: (known?.instances ?? 0) + answer.instances });
  }
  return [...byId.values()].filter(({ instances }) => instances > 0);
}
