import { LIMITS, MetadError } from '@metad/contract';

/** Of what a refusal says in brief: a caller can have made its text as long as a request. */
const refusalCharsMax = 500;
const bytesPerCharMax = 3;

/**
 * The JSON list of answers. Where they take more than `bytesMax` together, the last ones are told
 * in brief, as many as it needs.
 */
export function listReply(
  answers: readonly string[],
  bytesMax: number = LIMITS.listReplyBytesMax,
): string {
  const text = `[${answers.join(',')}]`;
  const fits = text.length * bytesPerCharMax <= bytesMax || Buffer.byteLength(text) <= bytesMax;
  return fits ? text : shortened(answers, bytesMax);
}

function shortened(answers: readonly string[], bytesMax: number): string {
  const texts = [...answers];
  let bytes = 1;
  for (const text of texts) bytes += Buffer.byteLength(text) + 1;
  for (let at = texts.length - 1; at >= 0 && bytes > bytesMax; at -= 1) {
    const text = texts[at] as string;
    const brief = inBrief(text);
    bytes += Buffer.byteLength(brief) - Buffer.byteLength(text);
    texts[at] = brief;
  }
  return `[${texts.join(',')}]`;
}

interface Answer {
  readonly outcome?: string;
  brief?: true;
  events?: unknown;
  record?: unknown;
  readonly item?: unknown;
  readonly error?: { message: string; details: Record<string, unknown> };
}

/** Leaves out events and records, and says so. A look-up without its item is to be made again. */
function inBrief(text: string): string {
  const answer = JSON.parse(text) as Answer;
  const { outcome, error, item } = answer;
  if (item !== undefined) return NO_ROOM;
  if (outcome !== undefined) {
    answer.brief = true;
    answer.events = [];
    answer.record = null;
  }
  if (error !== undefined) {
    error.message = error.message.slice(0, refusalCharsMax);
    delete error.details['record'];
    if (JSON.stringify(error.details).length > refusalCharsMax) error.details = {};
    error.details['brief'] = true;
  }
  return JSON.stringify(answer);
}

const NO_ROOM = JSON.stringify(
  new MetadError(
    'TOO_LARGE',
    'the answers to this list are larger than listReplyBytesMax: ask for this one alone',
    { limit: 'listReplyBytesMax', max: LIMITS.listReplyBytesMax },
  ).toBody(),
);
