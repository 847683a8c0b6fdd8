/**
 * Decides which topics belong to a Streams application, so that a reset deletes those and no others. Names alone are
 * ambiguous: `billing-eu-totals-changelog` may be the store `eu-totals` of `billing`, or `totals` of `billing-eu`.
 */
import { type TopologySpec } from '../api/streams-groups.ts'

const endings = ['changelog', 'repartition', 'subscriptions', 'answers']

/** A group that may be a Streams application. The coordinator knows the topology only of a streams group. */
export interface KnownApplication {
  readonly id: string
  readonly topology?: TopologySpec | undefined
}

/**
 * The internal topics of `application` among `names`. A topic that a topology declares belongs to that application.
 * Any other topic with the name of an internal one, such as the changelog of a removed store, belongs to the
 * application with the longest matching ID. `others` are the groups whose IDs overlap with that of `application`.
 */
export function ownTopics(
  application: KnownApplication,
  others: readonly KnownApplication[],
  names: readonly string[],
): readonly string[] {
  const { id } = application
  const withTasksTopic = names.flatMap((name) => /^(.+)-tasks$/.exec(name)?.[1] ?? [])
  const longerIds = [...others.map((other) => other.id), ...withTasksTopic].filter((other) =>
    other.startsWith(`${id}-`),
  )
  const declared = internalTopicsOf(application)
  const foreign = new Set([
    ...others.flatMap(internalTopicsOf),
    ...[application, ...others].flatMap(inputTopicsOf),
  ])
  return names.filter((name) => {
    if (!name.startsWith(`${id}-`)) return false
    if (declared.includes(name)) return true
    if (foreign.has(name)) return false
    if (name === `${id}-tasks`) return true
    return (
      isNamedAsInternal(id, name, names) &&
      !longerIds.some((other) => isNamedAsInternal(other, name, names))
    )
  })
}

/** True if topics of one application could be mistaken for those of the other. */
export function idsOverlap(one: string, other: string): boolean {
  return one.startsWith(`${other}-`) || other.startsWith(`${one}-`)
}

/** True for `ID-NAME-changelog` and the like. */
function isNamedAsInternal(id: string, name: string, names: readonly string[]): boolean {
  if (!name.startsWith(`${id}-`)) return false
  const ending = endings.find((each) => name.slice(id.length + 1).endsWith(`-${each}`))
  // A foreign-key join has both topics.
  if (ending === 'answers') return names.includes(name.replace(/answers$/, 'subscriptions'))
  return ending !== undefined
}

function internalTopicsOf({ topology }: KnownApplication): readonly string[] {
  return (topology?.subtopologies ?? []).flatMap(({ changelogTopics, repartitionSourceTopics }) =>
    [...changelogTopics, ...repartitionSourceTopics].map(({ name }) => name),
  )
}

function inputTopicsOf({ topology }: KnownApplication): readonly string[] {
  return (topology?.subtopologies ?? []).flatMap(({ sourceTopics }) => sourceTopics)
}
