/**
 * Reports certificates that expire or were rejected, and failing handshakes between nodes. Open connections keep
 * working, so nothing else shows these.
 */
import { type HandshakeProblem } from '../../protocol/core/api/health.ts'
import { type HealthReports } from './check-duties.ts'
import { bad, type Finding, ok } from './finding.ts'
import { formatDuration } from './format-units.ts'

/** As in the alert `SluiceCertificateExpiring`. */
const warningMs = 14 * 86_400_000

export function checkCertificates(
  health: HealthReports,
  ofFenced: HealthReports = new Map(),
): readonly Finding[] {
  const problems = [...health.values(), ...ofFenced.values()].flatMap((report) =>
    typeof report === 'string' ? [] : (report.handshakes?.problems ?? []),
  )
  const nodesByCause = new Map<string, readonly number[]>()
  for (const problem of problems) {
    const cause = describe(problem)
    nodesByCause.set(cause, [...new Set(nodesByCause.get(cause)).add(problem.nodeId)])
  }
  const findings = Array.from(nodesByCause, ([cause, ids]) =>
    bad('certificates', `Node ${ids.toSorted((one, other) => one - other).join(', ')} ${cause}`),
  )
  const expiry = checkExpiry(health)
  return [...findings, ...expiry.filter(({ isOk }) => !isOk || findings.length === 0)]
}

function describe({ peerId, reason }: HandshakeProblem): string {
  return peerId === undefined
    ? `rejected its changed certificate files, and still uses the previous ones. Fix the files before it restarts. ${reason}`
    : `cannot open new connections to node ${peerId}. Fix this before any node restarts. ${reason}`
}

function checkExpiry(health: HealthReports): readonly Finding[] {
  const all = [...health].flatMap(([id, report]) =>
    typeof report === 'string' || report.certificate === undefined
      ? []
      : { id, ...report.certificate },
  )
  const findings = all
    .filter(({ remainingMs }) => remainingMs < warningMs)
    .map(({ id, listener, store, remainingMs }) => {
      const when = remainingMs === 0 ? 'has expired' : `expires in ${formatDuration(remainingMs)}`
      return bad(
        'certificates',
        `A certificate in the ${store} of listener ${listener} on broker ${id} ${when}: replace the file, which needs no restart. See: sluice cert --help`,
      )
    })
  if (findings.length > 0 || all.length === 0) return findings
  const ids = all.map(({ id }) => id).join(', ')
  const leftMs = Math.min(...all.map(({ remainingMs }) => remainingMs))
  return [
    ok(
      'certificates',
      `The certificates of broker ${ids} are valid for ${formatDuration(leftMs)}.`,
    ),
  ]
}
