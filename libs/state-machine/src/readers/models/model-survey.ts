import type {
  CallHandler,
  ModelSurveyRequest,
  ReaderPorts,
  SurveyedModel,
} from '../reader-ports.js';
import { mergeAnswers } from './model-watches.js';

/** A version that has instances, with the node of the one that has reported its condition. */
export type RunningModel = SurveyedModel & { readonly node: string };

/** Asks every node about the instances that it has, and returns the running versions by their ids. */
export type ModelSurvey = (request: ModelSurveyRequest) => Promise<Map<string, RunningModel>>;

export const createModelSurvey =
  (ports: Pick<ReaderPorts, 'askMembers'>, local: CallHandler<'model-survey'>): ModelSurvey =>
  async (request) => {
    const replies = await ports.askMembers('model-survey', request, local);
    const answers = [...replies].flatMap(([node, reply]) =>
      (reply?.models ?? []).map((one) => ({ ...one, node })),
    );
    return new Map(mergeAnswers(answers).map((one) => [one.id, one]));
  };
