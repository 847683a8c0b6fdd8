/**
 * The terminal of a command: it has the global options, and prints data on stdout and everything else on
 * stderr. With `--json`, stdout gets one JSON value (or one a line for streams) and nothing else.
 */
import { styleText } from 'node:util'
import { type Command } from 'commander'
import { CommandError, exitStatus } from '../operations/failure.ts'
import { type TlsFiles, tlsFilesOf } from './tls.ts'
import { type CommandLogin, loginOf } from './credentials.ts'
import { visible } from './terminal-escape.ts'
import { keepWarning, type Warning } from './warning.ts'
import { watchReader } from './closed-output.ts'

/** The options that may come before or after any command. */
export interface GlobalOptions {
  readonly bootstrap: string
  readonly json: boolean
  readonly timeoutMs: number | undefined
  readonly quiet: boolean
  /** Absent: connections are plain. */
  readonly tls: TlsFiles | undefined
  /** Absent: the command does not log in. */
  readonly login: CommandLogin | undefined
}

/** A table to print. */
export interface Table {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

/** The terminal of one command. */
export class Shell {
  readonly options: GlobalOptions
  readonly #command: Command
  readonly #abort = new AbortController()
  #hasReader = true

  /** Reads the global options of a command that is about to run. */
  static of(command: Command): Shell {
    const options: Record<string, unknown> = command.optsWithGlobals()
    const { bootstrap, json, timeout, quiet } = options
    const remarks: string[] = []
    const shell = new Shell(command, {
      bootstrap: typeof bootstrap === 'string' ? bootstrap : '127.0.0.1:7092',
      json: json === true,
      timeoutMs: typeof timeout === 'string' ? durationMs(timeout, '--timeout') : undefined,
      quiet: quiet === true,
      tls: tlsFilesOf(options),
      login: loginOf(options, (text) => remarks.push(text)),
    })
    for (const remark of remarks) shell.note(remark)
    return shell
  }

  private constructor(command: Command, options: GlobalOptions) {
    this.#command = command
    this.options = options
  }

  /** Aborted by the first Ctrl-C, for commands that called `catchInterrupt`. */
  get signal(): AbortSignal {
    return this.#abort.signal
  }

  /** From now on the first Ctrl-C aborts `signal`, and the second ends the process at once. */
  catchInterrupt(): void {
    const onSignal = (): void => {
      if (this.#abort.signal.aborted) process.exit(130)
      this.#abort.abort(new CommandError('INTERRUPTED', 'Interrupted'))
    }
    process.on('SIGINT', onSignal)
    process.on('SIGTERM', onSignal)
  }

  /** From now on the command also ends when the reader of its output does: `head` ends after its lines. */
  endWithReader(): void {
    watchReader(() => {
      this.#hasReader = false
      this.#abort.abort(new CommandError('INTERRUPTED', 'The output pipe was closed'))
    })
  }

  /** The exit status when `signal` ended the command. */
  get endedStatus(): number {
    return this.#hasReader ? exitStatus.interrupted : exitStatus.done
  }

  /** Prints the result: JSON for programs, else a text (or nothing) for people. */
  answer(json: unknown, text: string): void {
    if (this.options.json) process.stdout.write(`${JSON.stringify(json)}\n`)
    else if (text !== '') process.stdout.write(`${visible(text)}\n`)
  }

  /** Prints the result: JSON for programs, else a table for people. */
  async answerTable(json: unknown, table: Table): Promise<void> {
    if (this.options.json) this.answer(json, '')
    else process.stdout.write(`${await printTable(table)}\n`)
  }

  /**
   * Prints a remark for people on stderr. With `--json` stderr is for errors and warnings, which programs
   * parse, and gets no remarks.
   */
  note(text: string): void {
    if (!this.options.quiet && !this.options.json) process.stderr.write(`${visible(text)}\n`)
  }

  /** As `note`, for a remark that programs need too: with `--json` it is `warning` in the JSON value on stderr. */
  warn(warning: Warning): void {
    if (this.options.json && !this.options.quiet) keepWarning(this.#command, warning)
    else this.note(warning.message)
  }

  /** Prints a line that the next call replaces; only on a terminal. */
  progress(text: string): void {
    if (this.options.quiet || this.options.json || !process.stderr.isTTY) return
    process.stderr.write(`\r\x1b[2K${text}`)
  }

  /** Removes the progress line. */
  endProgress(): void {
    this.progress('')
  }
}

/** Bold text, if the terminal and the user want that. */
function emphasized(text: string): string {
  return styleText('bold', text, { stream: process.stdout })
}

/** Milliseconds of `500ms`, `30s`, `5m`, `2h`, `7d`, or of a plain number. */
export function durationMs(text: string, what: string): number {
  const [, digits = '', unit = 'ms'] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)?$/.exec(text) ?? []
  const factor = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }[unit]
  if (digits === '' || factor === undefined)
    throw new CommandError('USAGE', `${what} takes a duration such as 500ms or 30s, not '${text}'.`)
  const ms = Number(digits) * factor
  if (ms <= 0) throw new CommandError('USAGE', `${what} must be greater than 0, not '${text}'.`)
  return ms
}

/** Replaces `\\t` and `\\n` by a tab and a line end, which are hard to type in a shell. */
export function unescaped(text: string): string {
  return text.replaceAll('\\t', '\t').replaceAll('\\n', '\n')
}

/** Parses an option that may be given several times: keeps all its values. */
export function collect(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value]
}

/** Rows that the table library gets at once: its time grows with the square of their number. */
const sliceRowCount = 200

async function printTable({ head, rows }: Table): Promise<string> {
  const { default: CliTable } = await import('cli-table3')
  const none = ''
  const borders = [
    ...['top', 'top-mid', 'top-left', 'top-right', 'bottom', 'bottom-mid', 'bottom-left'],
    ...['bottom-right', 'left', 'left-mid', 'mid', 'mid-mid', 'right', 'right-mid'],
  ]
  const cells = rows.map((row) => row.map((cell) => visible(cell).replaceAll(/[\t\n]+/g, ' ')))
  // Slices line up only with fixed widths of columns; a table of one slice needs none.
  const widths = rows.length > sliceRowCount ? { colWidths: columnWidths([head, ...cells]) } : {}
  const slices: string[] = []
  for (let from = 0; from === 0 || from < rows.length; from += sliceRowCount) {
    const table = new CliTable({
      head: from === 0 ? head.map(emphasized) : [],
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

/** Widths of the columns: the widest cell and two spaces. A character beyond Latin may be two columns wide. */
function columnWidths(rows: readonly (readonly string[])[]): number[] {
  const widths: number[] = []
  for (const row of rows)
    for (const [column, cell] of row.entries()) {
      const width = cell.length + cell.replaceAll(/[\0-\u02ff]/g, '').length + 2
      widths[column] = Math.max(widths[column] ?? 0, width)
    }
  return widths
}
