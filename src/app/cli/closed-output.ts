/**
 * Detects that the reader of stdout has exited (`sluice consume t --follow | head -1`) while the command writes
 * nothing. Node.js notices a closed pipe only at the next write, which may never come. GNU `tail` watches its own
 * output, so this module spawns a `tail` that shares the command's stdout. Without GNU `tail`, the next write ends the
 * command.
 */
import { spawn } from 'node:child_process'
import { fstatSync } from 'node:fs'

/** Calls `onClosed` when the reader of the pipe exits. Does nothing if stdout is not a pipe. */
export function watchReader(onClosed: () => void): void {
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
