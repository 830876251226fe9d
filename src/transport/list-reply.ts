import { DEFAULT_API_LIMITS, MetadError } from '@metad/contract';
import { parseJson } from '@metad/foundation';
import { fitsInto } from './nats/broker-limits.js';

/**
 * Maximum length of an error's message or details when a reply must be shortened. An error
 * can quote the request, so it could otherwise be as long as the request.
 */
const errorCharsMax = 500;

/**
 * Joins the replies to a list of requests into a JSON array. If the array exceeds `bytesMax`,
 * replies are shortened, starting with the last, until it fits.
 */
export function encodeBatchReply(
  answers: readonly string[],
  bytesMax: number = DEFAULT_API_LIMITS.listReplyBytesMax,
): string {
  // `join` would copy the replies once more than concatenation does.
  let text = '';
  for (const answer of answers) text += text === '' ? answer : `,${answer}`;
  text = `[${text}]`;
  return fitsInto(text, bytesMax) ? text : shortened(answers, bytesMax);
}

function shortened(answers: readonly string[], bytesMax: number): string {
  const texts = [...answers];
  let bytes = 1;
  for (const text of texts) bytes += Buffer.byteLength(text) + 1;
  for (let at = texts.length - 1; at >= 0 && bytes > bytesMax; at -= 1) {
    const text = texts[at] as string;
    const brief = shortenReply(text, bytesMax);
    bytes += Buffer.byteLength(brief) - Buffer.byteLength(text);
    texts[at] = brief;
  }
  return `[${texts.join(',')}]`;
}

type ErrorFields = Pick<MetadError, 'message' | 'details'>;

interface Answer {
  readonly outcome?: string;
  readonly item?: unknown;
  readonly error?: ErrorFields;
}

/**
 * Shortens one reply in an oversized batch. A command reply loses its events, record and reads, and
 * gets `brief: true`. A lookup result is replaced by an error that tells the client to send the lookup
 * separately.
 */
function shortenReply(text: string, bytesMax: number): string {
  const answer = parseJson(text) as Answer;
  const { outcome, error, item } = answer;
  if (item !== undefined) return replyTooLarge(bytesMax);
  if (outcome !== undefined) Object.assign(answer, BRIEF_COMMAND_REPLY);
  if (error !== undefined) Object.assign(error, shortenErrorFields(error));
  return JSON.stringify(answer);
}

const BRIEF_COMMAND_REPLY = { brief: true, events: [], record: null, reads: undefined };

/** Returns a command's reply without its events, record and reads, or null for any other reply. */
export function shortenCommandReply(text: string): string | null {
  const answer = parseJson(text) as Answer | null;
  if (answer?.outcome === undefined) return null;
  return JSON.stringify({ ...answer, ...BRIEF_COMMAND_REPLY });
}

/** Returns an error with the same code, whose message and details are short. */
export function shortenError(error: MetadError): MetadError {
  const { message, details } = shortenErrorFields(error);
  return new MetadError(error.code, message, details);
}

function shortenErrorFields({ message, details }: ErrorFields): ErrorFields {
  const kept = { ...details };
  delete kept['record'];
  const isShort = JSON.stringify(kept).length <= errorCharsMax;
  return {
    message: message.slice(0, errorCharsMax),
    // The position shows a client that the rejection settles its earlier attempts.
    details: { ...(isShort ? kept : { position: kept['position'] }), brief: true },
  };
}

const replyTooLarge = (max: number): string =>
  JSON.stringify(
    new MetadError(
      'TOO_LARGE',
      'the combined reply to this batch of requests exceeds listReplyBytesMax; send this request separately',
      { limit: 'listReplyBytesMax', max },
    ).toBody(),
  );
