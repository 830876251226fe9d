/**
 * The server of the model test. Its event handler appends the command id of each event to the file
 * HANDLER_EVENTS, and then holds back later events for as long as the file HANDLER_HOLD exists.
 */
import { appendFileSync, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { EventsHandler } from '@nestjs/cqrs';
import { CommittedEvent, serve } from '../../dist/src/index.js';

let isStopping = false;
process.once('SIGTERM', () => (isStopping = true));

class RecordEvents {
  async handle({ commandId }) {
    appendFileSync(process.env.HANDLER_EVENTS, `${commandId}\n`);
    while (!isStopping && existsSync(process.env.HANDLER_HOLD)) await sleep(100);
  }
}
EventsHandler(CommittedEvent)(RecordEvents);

class ApplicationModule {}
Module({ providers: [RecordEvents] })(ApplicationModule);

// The bundle of this program cannot have a top-level `await`.
void serve({ imports: [ApplicationModule] });
