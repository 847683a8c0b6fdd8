/**
 * Reports a command's warnings. With `--json` they are held until the command ends. `main.ts` then prints them together
 * with the error, if any, so that stderr has at most one JSON value.
 */
import { type Command } from 'commander'
import { escapeControls } from './terminal-escape.ts'

/** Explains why a result may be stale or incomplete, or which input had no effect. Programs match on `code`. */
export interface Warning {
  readonly code: 'NO_ACTIVE_CONTROLLER' | 'NODES_NOT_UPGRADED' | 'INPUT_IGNORED' | 'CONFIG_WARNING'
  readonly message: string
}

/** By root command. */
const warnings = new WeakMap<Command, Warning>()

/** Prints the warning on stderr, or stores it for `warningOf` with `--json`. `--quiet` suppresses it. */
export function warn(command: Command, warning: Warning): void {
  if (command.parent !== null) {
    warn(command.parent, warning)
    return
  }
  const { json, quiet } = command.opts()
  if (quiet === true) return
  if (json !== true) {
    process.stderr.write(`${escapeControls(warning.message)}\n`)
    return
  }
  const earlier = warnings.get(command)?.message ?? ''
  const message = earlier.includes(warning.message) ? earlier : `${earlier} ${warning.message}`
  warnings.set(command, { code: warning.code, message: message.trim() })
}

/** The stored warnings as one, with all their messages and the last one's code. */
export function warningOf(program: Command): Warning | undefined {
  return warnings.get(program)
}
