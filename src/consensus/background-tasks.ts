import { Injectable, type Type } from '@nestjs/common';
import { DiscoveryService } from '@nestjs/core';

/**
 * Work that runs while this node takes part in consensus. Tasks start and stop in no particular
 * order, so `start` must only schedule work and must not rely on another task having started.
 */
export interface BackgroundTask {
  /** Called after the node has joined the cluster and opened the system partition. */
  start(): void;
  /** Called before the Raft node closes, even if the task has not been started. */
  stop(): Promise<void> | void;
}

const TaskMarker = DiscoveryService.createDecorator<void>();

/** Registers a provider of any module as a background task. */
export function RunsInBackground(): (provider: Type<BackgroundTask>) => void {
  return TaskMarker();
}

/**
 * Starts and stops the providers that are marked with `@RunsInBackground()`. The tasks cannot use
 * Nest's lifecycle hooks, because the node joins the cluster only after Nest has started.
 */
@Injectable()
export class BackgroundTasks {
  constructor(private readonly discovery: DiscoveryService) {}

  start(): void {
    for (const task of this.findTasks()) task.start();
  }

  /**
   * Stops every task without waiting for its current run, which may be waiting for a proposal that
   * fails only when the Raft node closes.
   */
  stop(): void {
    for (const task of this.findTasks()) void task.stop();
  }

  private findTasks(): BackgroundTask[] {
    return this.discovery
      .getProviders({ metadataKey: TaskMarker.KEY })
      .map(({ instance }) => instance as BackgroundTask);
  }
}
