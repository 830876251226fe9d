/**
 * Converts between ISO 8601 strings and milliseconds since the Unix epoch, for the years 1 to
 * 9999. It uses only arithmetic, because deciders parse deadlines and their results must not depend
 * on a clock, a time zone or the JavaScript engine's date parser.
 */
const ISO = /^(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?(Z|[+-]\d\d:?\d\d)$/;
const DAY_MS = 86_400_000;
const MINUTE_MS = 60_000;
const MINUTES_A_DAY = DAY_MS / MINUTE_MS;

/**
 * Parses an ISO 8601 date and time with a time zone into milliseconds since the epoch, discarding
 * finer fractions. Returns null if the string is invalid or its year is before 1970.
 */
export function parseIsoTime(text: string): number | null {
  const match = ISO.exec(text);
  if (match === null || Number(match[1]) < 1970) return null;
  const [year, month, day, hour, minute, second] = match
    .slice(1, 7)
    .map((part) => Number(part ?? 0));
  const days = daysFromCivil(year as number, month as number, day as number);
  if (days === null || !isTimeOfDay(hour as number, minute as number, second as number))
    return null;
  const millis = Number((match[7] ?? '').slice(0, 3).padEnd(3, '0'));
  const seconds = ((hour as number) * 60 + (minute as number)) * 60 + (second as number);
  return days * DAY_MS + seconds * 1_000 + millis - offsetMs(match[8] as string);
}

const RFC_3339 =
  /^(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(?:\.(\d+))?([Zz]|[+-](?:[01]\d|2[0-3]):[0-5]\d)$/;
/** The earliest time that a record can store: the start of the year 1. PostgreSQL has no year 0. */
const MIN_MILLIS = -62_135_596_800_000;
/** The latest time that a record can store: the last millisecond of the year 9999. */
const MAX_MILLIS = 253_402_300_799_999;

const isStorable = (millis: number): boolean =>
  Number.isInteger(millis) && millis >= MIN_MILLIS && millis <= MAX_MILLIS;

/**
 * Parses an RFC 3339 time into milliseconds since the epoch. Digits below a millisecond are
 * discarded, and a leap second (23:59:60 UTC) becomes the last millisecond of its day. Returns null
 * if the string is invalid, or if the time in UTC is outside the years 1 to 9999.
 */
export function parseRfc3339Time(text: string): number | null {
  const match = RFC_3339.exec(text);
  if (match === null) return null;
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = match
    .slice(1, 7)
    .map(Number);
  const isLeapSecond = second === 60;
  const days = daysFromCivil(year, month, day);
  if (days === null || !isTimeOfDay(hour, minute, isLeapSecond ? 59 : second)) return null;
  const withinMinute = isLeapSecond
    ? MINUTE_MS - 1
    : second * 1_000 + Number((match[7] ?? '').slice(0, 3).padEnd(3, '0'));
  const offset = offsetMs((match[8] as string).toUpperCase());
  const millis = days * DAY_MS + (hour * 60 + minute) * MINUTE_MS + withinMinute - offset;
  if (isLeapSecond && (millis + 1) % DAY_MS !== 0) return null;
  return isStorable(millis) ? millis : null;
}

/**
 * Converts an RFC 3339 time to the form in which records store times, such as
 * `2027-01-01T00:00:00.000Z`. Returns null if `parseRfc3339Time` rejects the string.
 */
export function canonicalTime(text: string): string | null {
  // A write checks each of its times repeatedly, and the `now` of a declared command was just formatted.
  if (text === lastIso && isStorable(lastMillis)) return text;
  const millis = parseRfc3339Time(text);
  return millis === null ? null : formatIsoTime(millis);
}

// Caches the last formatted time, because the timestamp of a log entry is usually formatted several
// times in a row.
let lastMillis = Number.NaN;
let lastIso = '';

/** Formats milliseconds since the epoch as a UTC time such as `2026-11-22T12:00:05.000Z`. */
export function formatIsoTime(millis: number): string {
  if (millis === lastMillis) return lastIso;
  const minute = Math.floor(millis / MINUTE_MS);
  const rest = millis - minute * MINUTE_MS;
  const second = Math.floor(rest / 1_000);
  lastMillis = millis;
  lastIso = minuteText(minute) + (SECONDS[second] as string) + (MILLIS[rest % 1_000] as string);
  return lastIso;
}

const isTimeOfDay = (hour: number, minute: number, second: number): boolean =>
  hour < 24 && minute < 60 && second < 60;

function offsetMs(zone: string): number {
  if (zone === 'Z') return 0;
  const minutes = Number(zone.slice(1, 3)) * 60 + Number(zone.slice(-2));
  return (zone.startsWith('-') ? -minutes : minutes) * 60_000;
}

const isLeap = (year: number): boolean => year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
const MONTH_DAYS = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

function daysIn(year: number, month: number): number {
  return month === 2 && isLeap(year) ? 29 : (MONTH_DAYS[month - 1] ?? 0);
}

/** Returns the number of days from 1970-01-01 to a date, or null if the date is invalid. */
function daysFromCivil(year: number, month: number, day: number): number | null {
  if (month < 1 || month > 12 || day < 1 || day > daysIn(year, month)) return null;
  let days = daysBefore(year);
  for (let earlier = 1; earlier < month; earlier += 1) days += daysIn(year, earlier);
  return days + day - 1;
}

/** Days from 1970-01-01 to the first day of `year`. */
function daysBefore(year: number): number {
  const past = year - 1;
  const leaps = Math.floor(past / 4) - Math.floor(past / 100) + Math.floor(past / 400);
  return (year - 1970) * 365 + leaps - LEAPS_BEFORE_1970;
}
const LEAPS_BEFORE_1970 = 477;

// Caches the last formatted date, because consecutive timestamps usually fall on the same day.
let lastDays = Number.NaN;
let lastText = '';

function dateText(days: number): string {
  if (days === lastDays) return lastText;
  // The estimate from the mean length of a year is wrong by at most one year.
  let year = 1970 + Math.floor(days / 365.2425);
  if (daysBefore(year) > days) year -= 1;
  else if (daysBefore(year + 1) <= days) year += 1;
  let month = 1;
  let rest = days - daysBefore(year);
  while (month < 12 && rest >= daysIn(year, month)) {
    rest -= daysIn(year, month);
    month += 1;
  }
  lastDays = days;
  lastText = `${String(year).padStart(4, '0')}-${two(month)}-${two(rest + 1)}`;
  return lastText;
}

const two = (value: number): string => String(value).padStart(2, '0');

// Lookup tables that speed up timestamp formatting. The strings for seconds and milliseconds are
// precomputed. The prefix up to the minute is cached, because a record's timestamps usually fall
// within a few different minutes.
const SECONDS = Array.from({ length: 60 }, (_, second) => two(second));
const MILLIS = Array.from({ length: 1_000 }, (_, milli) => `.${String(milli).padStart(3, '0')}Z`);
const minuteSlots = 64;
const minutes = new Float64Array(minuteSlots).fill(Number.NaN);
const minuteTexts = new Array<string>(minuteSlots).fill('');

/** Formats minutes since the epoch as a timestamp prefix such as `2026-11-22T12:00:`. */
function minuteText(minute: number): string {
  const slot = Math.abs(minute % minuteSlots);
  if (minutes[slot] === minute) return minuteTexts[slot] as string;
  const days = Math.floor(minute / MINUTES_A_DAY);
  const clock = minute - days * MINUTES_A_DAY;
  const text = `${dateText(days)}T${two(Math.floor(clock / 60))}:${two(clock % 60)}:`;
  minutes[slot] = minute;
  minuteTexts[slot] = text;
  return text;
}
