/** Reports certificates that have expired or soon will. Open connections keep working, so nothing else shows it. */
import { type HealthReports } from './check-duties.ts'
import { bad, type Finding, ok } from './finding.ts'
import { formatDuration } from './format-units.ts'

/** As in the alert `SluiceCertificateExpiring`. */
const warningMs = 14 * 86_400_000

export function checkCertificates(health: HealthReports): readonly Finding[] {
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
