/**
 * Notices when the reader of the output has gone (`sluice consume t --follow | head -1`) although nothing is
 * written. Node notices it only at its next write, which may never come. GNU's `tail` watches its own output,
 * so a `tail` with this command's output runs beside it. Without such a `tail`, the next write ends the
 * command.
 */
import { spawn } from 'node:child_process'
import { fstatSync } from 'node:fs'

/** Calls `left` once the reader of the pipe has gone. */
export function watchReader(left: () => void): void {
  if (!fstatSync(process.stdout.fd).isFIFO()) return
  const tail = spawn('tail', ['-f', `--pid=${process.pid}`, '/dev/null'], {
    stdio: ['ignore', 'inherit', 'ignore'],
  })
  tail.on('error', () => undefined) // there is no `tail`
  tail.on('exit', (_code, signal) => {
    if (signal === 'SIGPIPE') left()
  })
  tail.unref()
  process.on('exit', () => tail.kill())
}
