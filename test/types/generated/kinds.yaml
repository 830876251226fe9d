# `metactl kind types` generates the other files of this folder. declared-commands.spec.ts compares them.
kind: berth
about: The dock at which a ship lies
key: [ship]
fields:
  dock: { type: id, commandsOnly: true }
  movedAt: { type: time, optional: true, commandsOnly: true }
  note: { type: text, optional: true }
commands:
  MoorShip:
    effect: create
    input: { at: { type: id } }
    set: { dock: input.at }
    event: ShipMoored
  MoveShip:
    about: Moves a ship to another dock
    input:
      to: { type: id }
      tugs: { type: integer, default: 1 }
      due: { type: time, optional: true }
    require:
      elsewhere: { rule: input.to != self.dock, message: the ship is there already }
    set: { dock: input.to, movedAt: now }
    event: ShipMoved
  TowShip:
    input: { to: { type: id }, damage: { type: text } }
    set: { dock: input.to, note: input.damage }
    event: ShipMoved
  ScrapShip:
    effect: delete
    event: ShipScrapped
---
kind: crane
about: A crane that must be dismantled before its record is deleted
key: [crane]
reconciled: true
finalizers: [dismantle]
fields:
  parked: { type: boolean, default: false, commandsOnly: true }
  status: { type: text, optional: true }
commands:
  ParkCrane: { set: { parked: true }, event: CraneParked }
  RetireCrane:
    effect: delete
    input: { why: { type: text } }
    event: CraneRetired
