/** The topic config that protects a topic from deletion, from DeleteRecords and from shorter retention. */
import { reject, type Rejection } from '../protocol/core/api/error-code.ts'
import { boolean } from './define.ts'
import { restoreKey } from './record-origins.ts'

type Overrides = Readonly<Record<string, string | undefined>>

export const protectionKey = 'sluice.deletion.protection'

export const protectionSetting = boolean(
  'topic',
  false,
  'Whether the cluster rejects deleting the topic, deleting its records and shortening its retention. Its current retention still applies.',
)

/** A topic that is being restored has only copies of records. The restore sets its retention, and may be abandoned. */
export function isProtected(overrides: Overrides = {}): boolean {
  return overrides[protectionKey] === 'true' && overrides[restoreKey] === undefined
}

/** `consequence` completes the sentence "Topic NAME is protected, so …". */
export function rejectIfProtected(
  name: string,
  overrides: Overrides | undefined,
  consequence = 'it cannot be deleted',
): Rejection | undefined {
  if (!isProtected(overrides)) return undefined
  return reject(
    'POLICY_VIOLATION',
    `Topic ${name} is protected, so ${consequence}. To allow that, first run: sluice config set topic ${name} ${protectionKey}=false`,
  )
}
