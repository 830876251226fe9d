import { memoryWay } from '../system/conformance/ways/way.js';
import { KINDS } from './managed-fields.suite.js';
import { describeTransactions } from './transactions.suite.js';

describeTransactions('in MemoryMetad', () => memoryWay(KINDS));
