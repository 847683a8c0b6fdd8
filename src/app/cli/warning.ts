/**
 * Holds the warning of a `--json` command until the command ends. `main.ts` then prints it together with the error, if
 * any, so that stderr has at most one JSON value.
 */
import { type Command } from 'commander'

/** Explains why a result may be stale or incomplete. Programs match on `code`. */
export interface Warning {
  readonly code: 'NO_ACTIVE_CONTROLLER' | 'NODES_NOT_UPGRADED'
  readonly message: string
}

const warnings = new WeakMap<Command, Warning>()

/** Stores the warning on the root command of `command`. */
export function storeWarning(command: Command, warning: Warning): void {
  if (command.parent === null) warnings.set(command, warning)
  else storeWarning(command.parent, warning)
}

/** The last warning stored on the root command, if any. */
export function warningOf(program: Command): Warning | undefined {
  return warnings.get(program)
}
