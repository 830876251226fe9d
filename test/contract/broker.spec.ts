import { startBroker } from '../../tools/dev-cluster/index.js';
import { describeBroker } from './broker.suite.js';

// test/system/dev-cluster/broker.spec.ts runs the same suite against nats-server.
describeBroker('the embedded broker', () => startBroker());
