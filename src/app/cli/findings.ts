/** Prints findings of the doctor: a line each, and status 1 when something is wrong. */
import { type Finding } from '../doctor/finding.ts'
import { exitStatus } from '../operations/failure.ts'
import { type Shell } from './shell.ts'

/** Prints the findings, each once: two addresses of one cluster lead to the same findings on its brokers. */
export function tell(shell: Shell, all: readonly Finding[]): void {
  const findings = [...new Map(all.map((finding) => [finding.message, finding])).values()]
  const isOk = findings.every((finding) => finding.isOk)
  const lines = findings.map((finding) => `${finding.isOk ? 'ok ' : 'BAD'}  ${finding.message}`)
  shell.answer(
    {
      ok: isOk,
      findings: findings.map(({ isOk: ok, check, message }) => ({ check, ok, message })),
    },
    lines.join('\n'),
  )
  if (!isOk) process.exitCode = exitStatus.failed
}
