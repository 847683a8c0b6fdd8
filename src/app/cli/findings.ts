/** Prints diagnostic findings, one per line, and sets exit status 1 if a check failed. */
import { type Finding } from '../doctor/finding.ts'
import { exitStatus } from '../operations/failure.ts'
import { type Shell } from './shell.ts'

/** Duplicates are dropped, because two addresses of one cluster produce the same findings about its brokers. */
export function printFindings(shell: Shell, all: readonly Finding[]): void {
  const findings = [...new Map(all.map((finding) => [finding.message, finding])).values()]
  const isOk = findings.every((finding) => finding.isOk)
  const lines = findings.map((finding) => `${labelOf(finding).padEnd(4)} ${finding.message}`)
  shell.printResult(
    {
      ok: isOk,
      findings: findings.map(({ isOk: ok, check, message, ...more }) => ({
        check,
        ok,
        message,
        ...more,
      })),
    },
    lines.join('\n'),
  )
  if (!isOk) process.exitCode = exitStatus.failed
}

function labelOf({ isOk, isNote }: Finding): string {
  if (!isOk) return 'BAD'
  return isNote === true ? 'note' : 'ok'
}
