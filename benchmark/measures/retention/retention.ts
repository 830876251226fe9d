import { describeMachine } from '../../report/machine.js';
import type { FigureReport } from '../../report/report.js';
import type { VersusOptions } from '../versus.js';
import { records, valueBytes } from './retention-cluster.js';
import { measureThroughput, periodSeconds } from './throughput.js';

/** Measures the effect of trimming on throughput. */
export async function trimming(options: VersusOptions): Promise<FigureReport> {
  const { trimmed, untrimmed, ratio } = await measureThroughput(options);
  const rows = [
    { name: 'commands without trimming', unit: 'commands/s', value: untrimmed.perSecond },
    { name: 'commands with trimming', unit: 'commands/s', value: trimmed.perSecond },
    { name: 'relative throughput with trimming', unit: 'ratio', value: ratio },
    { name: 'failed commands', unit: 'commands', value: trimmed.failed + untrimmed.failed },
  ];
  const tables = options.projections ? 'with tables' : 'without tables';
  const note = `updates to ${records} records of ${valueBytes} bytes, a retention period of ${periodSeconds} s, ${tables}`;
  return { what: 'trimming', machine: describeMachine(), note, rows };
}
