/** Shows how far `sluice produce` has come: continuously on a terminal, and otherwise as an occasional line for an import. */
import { stat } from 'node:fs/promises'
import { formatBytes } from '../../doctor/format-units.ts'
import { type Shell } from '../shell.ts'
import { type ProduceReport } from './produce-report.ts'
import { type RecordInput } from './record-input.ts'
import { readsStdin } from './record-lines.ts'

interface Progress {
  readonly shell: Shell
  readonly report: ProduceReport
  readonly input: RecordInput
  readonly files: readonly string[]
  readonly isLogged: boolean
  /** The input is being validated, and nothing is sent yet. */
  readonly isValidating?: boolean
}

const [terminalIntervalMs, logIntervalMs] = [250, 5000]

/** Runs until the result is disposed. */
export async function showProgress({
  shell,
  report,
  input,
  files,
  isLogged,
  isValidating = false,
}: Progress): Promise<Disposable> {
  const sizes = await Promise.all(
    files.map(async (file) =>
      stat(file).then(
        (one) => (one.isFile() ? one.size : NaN),
        () => NaN,
      ),
    ),
  )
  const totalBytes = sizes.reduce((sum, size) => sum + size, 0)
  // The line would overwrite what the user types.
  const isTyped = readsStdin(files) && process.stdin.isTTY
  const timer = setInterval(
    () => {
      if (isTyped || input.readBytes === 0) return
      const { acknowledged, failed, recordsPerSecond } = report.json()
      const read =
        totalBytes > 0
          ? `${Math.floor((100 * input.readBytes) / totalBytes)}% of ${formatBytes(totalBytes)}`
          : formatBytes(input.readBytes)
      const text = isValidating
        ? `${read} read. Nothing is sent until the input ends, unless you add --no-atomic.`
        : `${read} read, ${acknowledged} acknowledged, ${failed} failed, ${recordsPerSecond} records/s`
      if (process.stderr.isTTY) shell.progress(text)
      else if (isLogged && !shell.options.json) shell.note(text)
    },
    process.stderr.isTTY ? terminalIntervalMs : logIntervalMs,
  )
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer)
      shell.endProgress()
    },
  }
}
