/**
 * The client tag in which a Streams member names its output topics. The topology of KIP-1071 has no field for them, and
 * coordinators store unknown tags without using them. The tag is for display only.
 */

const key = 'sluice.output.topics'
/** Far below the limit of a Kafka string. Further topics are omitted. */
const lengthMax = 8000

/** Encodes pairs of a subtopology ID and a topic as `0:totals 1:alerts`. Topic names contain neither separator. */
export function outputTopicsTag(
  outputs: readonly (readonly [string, string])[],
): Readonly<Record<string, string>> {
  const text = outputs.map((pair) => `${pair.join(':')} `).join('')
  return text === '' ? {} : { [key]: text.slice(0, text.lastIndexOf(' ', lengthMax)) }
}

/** The output topics of one subtopology, according to a member's tags. */
export function outputTopicsOf(
  tags: Readonly<Record<string, string>>,
  subtopologyId: string,
): readonly string[] {
  const prefix = `${subtopologyId}:`
  return (tags[key] ?? '')
    .split(' ')
    .flatMap((entry) => (entry.startsWith(prefix) ? entry.slice(prefix.length) : []))
}
