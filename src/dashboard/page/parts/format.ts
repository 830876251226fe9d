/** Formatters for the numbers and times shown in the dashboard. */
const grouped = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
/** A time is shown in the browser's zone and names it, because the nodes' logs and messages use UTC. */
const TIME_OF_DAY = {
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  hourCycle: 'h23',
  timeZoneName: 'short',
} as const;
const time = new Intl.DateTimeFormat('en', TIME_OF_DAY);
const dateTime = new Intl.DateTimeFormat('en', {
  year: 'numeric',
  month: 'short',
  day: 'numeric',
  ...TIME_OF_DAY,
});

export const UNKNOWN_VALUE_TEXT = '–';

export const formatCount = (value: number): string => grouped.format(value);

/** A number of records. With `orMore`, the server stopped counting at its limit. */
export interface Total {
  readonly count: number;
  readonly orMore?: true;
}

export const formatTotal = ({ count, orMore }: Total): string =>
  `${formatCount(count)}${orMore ? ' or more' : ''}`;

/** Formats a rate with one decimal below 10 and none above: `0.4`, `12`, `1,204`. */
export function formatRate(perSecond: number | null): string {
  if (perSecond === null) return UNKNOWN_VALUE_TEXT;
  return perSecond > 0 && perSecond < 10 ? perSecond.toFixed(1) : grouped.format(perSecond);
}

export function formatMs(value: number): string {
  if (value === 0) return '0 ms';
  if (value < 10) return `${value.toFixed(value < 0.995 ? 2 : 1)} ms`;
  if (value < 10_000) return `${grouped.format(value)} ms`;
  return formatDuration(value);
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export function formatBytes(value: number): string {
  let unit = 0;
  let left = value;
  for (; left >= 1024 && unit < UNITS.length - 1; unit += 1) left /= 1024;
  return `${left < 10 && unit > 0 ? left.toFixed(1) : Math.round(left)} ${UNITS[unit]}`;
}

/** Formats a duration with at most two units: `9 s`, `4 min 10 s`, `3 h 5 min`, `2 d 4 h`. */
export function formatDuration(milliseconds: number): string {
  const seconds = Math.max(0, Math.round(milliseconds / 1_000));
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return join(minutes, 'min', seconds % 60, 's');
  const hours = Math.floor(minutes / 60);
  if (hours < 24) return join(hours, 'h', minutes % 60, 'min');
  return join(Math.floor(hours / 24), 'd', hours % 24, 'h');
}

const join = (big: number, bigUnit: string, small: number, smallUnit: string): string =>
  small === 0 ? `${big} ${bigUnit}` : `${big} ${bigUnit} ${small} ${smallUnit}`;

export const formatTime = (at: number): string => time.format(at);

export const formatDateTime = (iso: string | number): string => dateTime.format(new Date(iso));

export const pluralize = (many: number, one: string, more = `${one}s`): string =>
  `${formatCount(many)} ${many === 1 ? one : more}`;

/** Turns a server message into a sentence by capitalizing it and adding a period. */
export const toSentence = (text: string): string =>
  `${text.charAt(0).toUpperCase()}${text.slice(1).replace(/\.$/, '')}.`;
