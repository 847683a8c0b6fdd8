/**
 * The `Shell` gives a command its global options and its terminal. Results go to stdout and everything else to stderr.
 * With `--json`, stdout gets one JSON value (one per line for record streams) and nothing else.
 */
import { styleText } from 'node:util'
import { type Command } from 'commander'
import { CommandError, exitStatus } from '../operations/failure.ts'
import { type TlsFiles, tlsFilesOf } from './tls.ts'
import { type CommandCredentials, credentialsOf } from './credentials.ts'
import { escapeControls } from './terminal-escape.ts'
import { warn, type Warning } from './warning.ts'
import { spawn } from 'node:child_process'
import { fstatSync } from 'node:fs'

/** The options that may come before or after any command. */
export interface GlobalOptions {
  readonly bootstrap: string
  readonly json: boolean
  readonly timeoutMs: number | undefined
  readonly quiet: boolean
  /** Undefined for plaintext connections. */
  readonly tls: TlsFiles | undefined
  /** Undefined if the command does not authenticate. */
  readonly login: CommandCredentials | undefined
  readonly allowPlaintextCredentials: boolean
}

export interface Table {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

/** The global options, output and interrupt signal of one command. */
export class Shell {
  readonly options: GlobalOptions
  readonly #command: Command
  readonly #abort = new AbortController()
  #hasReader = true

  /** Reads the global options of a command that is about to run. */
  static of(command: Command): Shell {
    const options: Record<string, unknown> = command.optsWithGlobals()
    const { bootstrap, json, timeout, quiet } = options
    const notes: string[] = []
    const shell = new Shell(command, {
      bootstrap: typeof bootstrap === 'string' ? bootstrap : '127.0.0.1:7092',
      json: json === true,
      timeoutMs: typeof timeout === 'string' ? durationMs(timeout, '--timeout') : undefined,
      quiet: quiet === true,
      tls: tlsFilesOf(options),
      login: credentialsOf(options, (text) => notes.push(text)),
      allowPlaintextCredentials: String(options['allowPlaintextCredentials']) === 'true',
    })
    for (const note of notes) shell.note(note)
    return shell
  }

  private constructor(command: Command, options: GlobalOptions) {
    this.#command = command
    this.options = options
  }

  /** The first word of the command, such as `topic`. */
  get topCommand(): string {
    let command = this.#command
    while (command.parent !== null && command.parent.parent !== null) command = command.parent
    return command.name()
  }

  /** Aborted by the first SIGINT or SIGTERM after `catchInterrupt`, or by a closed pipe after `abortOnClosedPipe`. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** After this call, the first Ctrl-C aborts `signal` and the second exits immediately. */
  catchInterrupt(): void {
    const onSignal = (): void => {
      if (this.#abort.signal.aborted) process.exit(130)
      this.#abort.abort(new CommandError('INTERRUPTED', 'Interrupted'))
    }
    process.on('SIGINT', onSignal)
    process.on('SIGTERM', onSignal)
  }

  /** Also aborts `signal` when the reader of stdout exits, as `head` does. */
  abortOnClosedPipe(): void {
    watchReader(() => {
      this.#hasReader = false
      this.#abort.abort(new CommandError('INTERRUPTED', 'The output pipe was closed'))
    })
  }

  /** The exit status to use after `signal` was aborted. */
  get endedStatus(): number {
    return this.#hasReader ? exitStatus.interrupted : exitStatus.done
  }

  /** Prints the result: `json` with `--json`, otherwise `text` unless it is empty. */
  printResult(json: unknown, text: string): void {
    if (this.options.json) process.stdout.write(`${JSON.stringify(json)}\n`)
    else if (text !== '') process.stdout.write(`${escapeControls(text)}\n`)
  }

  /** Prints the result: `json` with `--json`, otherwise the table. */
  async printTable(json: unknown, table: Table): Promise<void> {
    if (this.options.json) this.printResult(json, '')
    else process.stdout.write(`${await formatTable(table)}\n`)
  }

  /**
   * Prints a note on stderr. Notes are suppressed with `--json`, where stderr is reserved for machine-readable errors
   * and warnings.
   */
  note(text: string): void {
    if (!this.options.quiet && !this.options.json) process.stderr.write(`${escapeControls(text)}\n`)
  }

  /** Like `note`, but with `--json` it is reported as `warning` in the JSON value on stderr. */
  warn(warning: Warning): void {
    warn(this.#command, warning)
  }

  /** Prints a progress line that the next call overwrites. Does nothing unless stderr is a terminal. */
  progress(text: string): void {
    if (this.options.quiet || this.options.json || !process.stderr.isTTY) return
    process.stderr.write(`\r\x1b[2K${text}`)
  }

  /** Removes the progress line. */
  endProgress(): void {
    this.progress('')
  }
}

/** Bold text, if stdout supports it and colours are enabled. */
function bold(text: string): string {
  return styleText('bold', text, { stream: process.stdout })
}

/** Parses `500ms`, `30s`, `5m`, `2h`, `7d` or a plain number into milliseconds. */
export function durationMs(text: string, what: string): number {
  const [, digits = '', unit = 'ms'] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)?$/.exec(text) ?? []
  const factor = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }[unit]
  if (digits === '' || factor === undefined)
    throw new CommandError('USAGE', `${what} takes a duration such as 500ms or 30s, not '${text}'.`)
  const ms = Number(digits) * factor
  if (ms <= 0) throw new CommandError('USAGE', `${what} must be greater than 0, not '${text}'.`)
  return ms
}

/** Replaces `\\t` and `\\n` with a tab and a newline, which are hard to type in a shell. */
export function unescaped(text: string): string {
  return text.replaceAll('\\t', '\t').replaceAll('\\n', '\n')
}

/** The parser of a repeatable option: collects all its values. */
export function collect(value: string, previous: readonly string[] = []): readonly string[] {
  return [...previous, value]
}

/** Tables are rendered in slices of this many rows, because the library's time is quadratic in the row count. */
const sliceRowCount = 200

async function formatTable({ head, rows }: Table): Promise<string> {
  const { default: CliTable } = await import('cli-table3')
  const none = ''
  const borders = [
    ...['top', 'top-mid', 'top-left', 'top-right', 'bottom', 'bottom-mid', 'bottom-left'],
    ...['bottom-right', 'left', 'left-mid', 'mid', 'mid-mid', 'right', 'right-mid'],
  ]
  const cells = rows.map((row) =>
    row.map((cell) => escapeControls(cell).replaceAll(/[\t\n]+/g, ' ')),
  )
  // Slices line up only with fixed column widths. A table with one slice needs none.
  const widths = rows.length > sliceRowCount ? { colWidths: columnWidths([head, ...cells]) } : {}
  const slices: string[] = []
  for (let from = 0; from === 0 || from < rows.length; from += sliceRowCount) {
    const table = new CliTable({
      head: from === 0 ? head.map(bold) : [],
      style: { head: [], border: [], 'padding-left': 0, 'padding-right': 2 },
      chars: { ...Object.fromEntries(borders.map((name) => [name, none])), middle: none },
      ...widths,
    })
    for (const row of cells.slice(from, from + sliceRowCount)) table.push(row)
    slices.push(table.toString())
  }
  return slices
    .join('\n')
    .split('\n')
    .map((line) => line.trimEnd())
    .join('\n')
}

/** Each column is its widest cell plus two spaces. Non-Latin characters are assumed to be double-width. */
function columnWidths(rows: readonly (readonly string[])[]): number[] {
  const widths: number[] = []
  for (const row of rows)
    for (const [column, cell] of row.entries()) {
      const width = cell.length + cell.replaceAll(/[\0-\u02ff]/g, '').length + 2
      widths[column] = Math.max(widths[column] ?? 0, width)
    }
  return widths
}

// Detects that the reader of stdout has exited (`sluice consume t --follow | head -1`) while the command writes
// nothing. Node.js notices a closed pipe only at the next write, which may never come. GNU `tail` watches its own
// output, so this function spawns a `tail` that shares the command's stdout. Without GNU `tail`, the next write ends the
// command.

/** Calls `onClosed` when the reader of the pipe exits. Does nothing if stdout is not a pipe. */
function watchReader(onClosed: () => void): void {
  if (!fstatSync(process.stdout.fd).isFIFO()) return
  const tail = spawn('tail', ['-f', `--pid=${process.pid}`, '/dev/null'], {
    stdio: ['ignore', 'inherit', 'ignore'],
  })
  tail.on('error', () => undefined) // `tail` is not installed
  tail.on('exit', (_code, signal) => {
    if (signal === 'SIGPIPE') onClosed()
  })
  tail.unref()
  process.on('exit', () => tail.kill())
}
