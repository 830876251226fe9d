import type { NatsSubscription, WireConnection } from '../../wire/wire-connection.js';

/** Number of messages after which a watch waits for its consumer's acknowledgement. */
const windowMessages = 1_024;

/** Sends one watch's messages with flow control, so that a snapshot fits the client's buffer. */
export class MemoryInbox {
  private readonly waiting: object[] = [];
  private readonly replySubject: string;
  private readonly subscription: NatsSubscription;
  private room = windowMessages;

  constructor(
    private readonly connection: WireConnection,
    private readonly subject: string,
  ) {
    this.replySubject = `acknowledge.${subject}`;
    this.subscription = connection.subscribe(this.replySubject, {
      callback: () => {
        this.room = windowMessages;
        for (const message of this.waiting.splice(0, windowMessages)) this.send(message);
      },
    });
  }

  send(message: object): void {
    if (this.room === 0) return void this.waiting.push(message);
    this.room -= 1;
    const options = this.room === 0 ? { reply: this.replySubject } : {};
    if (this.connection.isClosed()) return;
    this.connection.publish(this.subject, JSON.stringify(message), options);
  }

  close(): void {
    this.subscription.unsubscribe();
  }
}
