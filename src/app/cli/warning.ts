/**
 * Keeps the warning of a command that runs with `--json` until the command ends. `main.ts` then prints it together
 * with the error, if there is one, so that stderr has one JSON value at most.
 */
import { type Command } from 'commander'

/** Says why an answer may be wrong. Programs match on `code`. */
export interface Warning {
  readonly code: 'NO_ACTIVE_CONTROLLER' | 'NODES_NOT_UPGRADED'
  readonly message: string
}

const warnings = new WeakMap<Command, Warning>()

/** Keeps a warning for the program that `command` is a part of. */
export function keepWarning(command: Command, warning: Warning): void {
  if (command.parent === null) warnings.set(command, warning)
  else keepWarning(command.parent, warning)
}

/** The last warning of the program's command; undefined when it had none. */
export function warningOf(program: Command): Warning | undefined {
  return warnings.get(program)
}
