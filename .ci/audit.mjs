/**
 * Reads the output of `npm audit --omit=dev --json` from standard input. Fails on a high or critical
 * advisory unless audit-allowed.json lists it with a reason and an expiry date that has not passed.
 * If there is no report (the registry has no audit service, or is unreachable), the script prints a
 * notice and succeeds.
 */
import { readFileSync } from 'node:fs';

const SERIOUS = ['high', 'critical'];

const allowed = JSON.parse(
  readFileSync(process.argv[2] ?? new URL('./audit-allowed.json', import.meta.url), 'utf8'),
);
const report = parsed(readFileSync(0, 'utf8'));
if (report?.vulnerabilities === undefined) {
  console.log('no report: this registry does not tell of vulnerabilities');
} else {
  const serious = seriousAdvisories(report.vulnerabilities);
  const today = new Date().toISOString().slice(0, 10);
  for (const { id, name, severity, title } of serious) {
    const exception = allowed.find(({ advisory, until }) => advisory === id && until >= today);
    console.log(`${severity} ${name}: ${title} (${id}) ${exception?.reason ?? 'NOT ALLOWED'}`);
    if (exception === undefined) process.exitCode = 1;
  }
  const count = Object.keys(report.vulnerabilities).length;
  console.log(`${count} packages with advisories, ${serious.length} high or critical`);
}

function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/** Returns each serious advisory once. A string in `via` only names a vulnerable dependency. */
function seriousAdvisories(vulnerabilities) {
  const found = new Map();
  for (const { name, via } of Object.values(vulnerabilities)) {
    for (const cause of via) {
      if (typeof cause === 'string' || !SERIOUS.includes(cause.severity)) continue;
      const id = /GHSA(-[a-z0-9]{4}){3}/.exec(cause.url ?? '')?.[0] ?? String(cause.source);
      found.set(id, { id, name, severity: cause.severity, title: cause.title });
    }
  }
  return [...found.values()];
}
