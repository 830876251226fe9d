import { describe, expect, it } from '@jest/globals';
import { SessionPositions } from './session-positions.js';

describe('the positions of a session', () => {
  it('keep the highest index of each partition', () => {
    const session = new SessionPositions();
    session.note('m1.aa.1.10');
    session.note('m1.aa.2.7,1.9');
    expect(session.position()).toBe('m1.aa.1.10,2.7');
  });

  it('reset in a new incarnation, and ignore late replies from the previous one', () => {
    const session = new SessionPositions();
    session.note('m1.aa.1.10');
    session.note('m1.bb.2.3');
    session.note('m1.aa.1.11');
    expect(session.position()).toBe('m1.bb.2.3');
  });

  it('drop an incarnation that the cluster no longer knows', () => {
    const session = new SessionPositions();
    session.note('m1.aa.1.10');
    session.forget('bb');
    expect(session.position()).toBeUndefined();
    session.note('m1.bb.1.1');
    session.note('m1.aa.1.12');
    expect(session.position()).toBe('m1.bb.1.1');
  });

  it('continue in their incarnation after a node reports another one only once', () => {
    const session = new SessionPositions();
    session.note('m1.bb.1.10');
    session.forget('aa');
    session.note('m1.bb.1.11');
    expect(session.position()).toBe('m1.bb.1.11');
  });

  it('are kept if the cluster reports their own incarnation', () => {
    const session = new SessionPositions();
    session.note('m1.bb.1.10');
    session.forget('bb');
    expect(session.position()).toBe('m1.bb.1.10');
  });

  it('track replaced incarnations, and return to one that the cluster keeps reporting', () => {
    const session = new SessionPositions();
    session.note('m1.aa.1.10');
    session.note('m1.bb.1.1');
    expect(['aa', 'bb', undefined].map((one) => session.isReplaced(one))).toEqual([
      true,
      false,
      false,
    ]);
    session.forget('aa');
    session.note('m1.aa.1.12');
    expect(session.position()).toBe('m1.aa.1.12');
  });

  it('reset for a supplied position, and yield to the next reply from another incarnation', () => {
    const session = new SessionPositions();
    session.note('m1.bb.1.10');
    session.continueFrom('m1.aa.1.99,2.3');
    expect(session.position()).toBe('m1.aa.1.99,2.3');
    session.note('m1.bb.1.11');
    session.continueFrom('m1.bb.2.4');
    expect(session.position()).toBe('m1.bb.1.11,2.4');
  });
});
