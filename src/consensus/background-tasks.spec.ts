import { describe, expect, it } from '@jest/globals';
import { Module } from '@nestjs/common';
import { DiscoveryModule } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { BackgroundTasks, RunsInBackground } from './background-tasks.js';

class Unmarked {
  readonly calls: string[] = [];
  start() {
    this.calls.push('start');
  }
  stop() {
    this.calls.push('stop');
    return new Promise<void>(() => undefined);
  }
}

@RunsInBackground()
class First extends Unmarked {}

@RunsInBackground()
class Second extends Unmarked {}

@Module({ providers: [Second, { provide: 'alias', useExisting: Second }] })
class OtherModule {}

describe('BackgroundTasks', () => {
  it('starts and stops each marked provider once, even if a run never ends', async () => {
    const module = await Test.createTestingModule({
      imports: [DiscoveryModule, OtherModule],
      providers: [BackgroundTasks, First, Unmarked],
    }).compile();
    await module.init();
    const calls = () => [First, Second, Unmarked].map((type) => module.get(type).calls);
    expect(calls()).toEqual([[], [], []]);

    module.get(BackgroundTasks).start();
    module.get(BackgroundTasks).stop();

    expect(calls()).toEqual([['start', 'stop'], ['start', 'stop'], []]);
  });
});
