/**
 * A member announces how it measures time in the suffix of its member ID, which the coordinator reports to the other
 * members. A member without a suffix knows no watermarks, and would read markers as records.
 */

/** `markers` means watermarks in a topology that sends them through a repartition topic, or has a reorder buffer. */
export type MemberTime = 'stream-time' | 'watermarks' | 'markers'

export const memberIdSuffixes = { 'stream-time': '.s', watermarks: '.w', markers: '.m' } as const

export function usesStreamTime(memberId: string): boolean {
  return (memberTimeOf(memberId) ?? 'stream-time') === 'stream-time'
}

export function memberTimeOf(memberId: string): MemberTime | undefined {
  const times = ['stream-time', 'watermarks', 'markers'] as const
  return times.find((time) => memberId.endsWith(memberIdSuffixes[time]))
}
