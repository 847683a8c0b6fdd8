/** The `sluice doctor` findings for demoted brokers: the cause, the controller's measurement and what to check. */
import { type DemotionCause, isStandby } from '../../protocol/core/api/demotion.ts'
import { type BrokerDescription } from '../../protocol/core/api/metadata.ts'
import { bad, type Finding, note } from './finding.ts'

const advice: Readonly<Record<string, string>> = {
  recovering: 'Check its log for the earlier fault',
  'hung-disk': "Check the disk and the host's kernel log",
  'slow-disk': "Check the disk's health, its I/O limits and other programs that use it",
  'full-disk': 'Free disk space or enlarge the volume',
  starved: 'Check its CPU limit, swapping and other programs on its host',
  flapping: 'Check its log and its host for crashes, pauses and outages',
  'slow-link': "Check its host's network for congestion and packet loss",
} satisfies Record<Exclude<DemotionCause, 'operator'>, string>

export function standbyIds(brokers: readonly BrokerDescription[]): readonly number[] {
  return brokers.filter(isStandby).map(({ id }) => id)
}

export function describeStandbys(ids: readonly number[]): string {
  return `Broker ${ids.join(', ')} is demoted, so it replicates outside the ISR, and rejoins when another broker fails.`
}

export function checkDemotions(brokers: readonly BrokerDescription[]): readonly Finding[] {
  return brokers.flatMap(({ id, demotion, isDemotedByOperator }) => {
    if (demotion === undefined) return []
    const { cause, detail } = demotion
    const command = `sluice broker reinstate ${id}`
    if (cause === 'operator')
      return note('demotions', `Broker ${id} was demoted by an operator. To end that: ${command}`)
    const end =
      isDemotedByOperator === true
        ? 'An operator also demoted it, so it returns only with'
        : 'It returns once it has stayed healthy, or with'
    const next = `${advice[cause] ?? 'Check its host'}. ${end}: ${command}`
    return {
      ...bad('demotions', `Broker ${id} is demoted (${cause}): ${detail}. ${next}`),
      condition: cause,
    }
  })
}
