/** Merges configs, quotas, credentials and ACLs, each as a separate entry. Texts never contain a value, which may be a secret. */
import { type TopicId } from '../../../../base/id.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { type MetadataImage } from '../../../metadata/core/image/image.ts'
import { encodeRecord } from '../../../metadata/core/record-codec.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import { formatAcl } from '../../../../protocol/core/security/acl.ts'
import { scramMechanisms } from '../../../../protocol/core/security/scram.ts'
import { type Histories, type LostChange } from './histories.ts'

interface Entry {
  readonly name: string
  readonly set: MetadataRecord
  readonly remove: MetadataRecord
}

export function* mergeEntries({ common, intact, live }: Histories): Generator<LostChange> {
  // A restored topic brings its own configs, and a deleted one needs none.
  const isShared = (id: TopicId): boolean => intact.topics.has(id) && live.topics.has(id)
  const keyed = (image: MetadataImage): ReadonlyMap<string, Entry> =>
    new Map(Array.from(entriesOf(image, live, isShared), (entry) => [bytesOf(entry.remove), entry]))
  const [before, lost, current] = [keyed(common), keyed(intact), keyed(live)]
  for (const [key, { name, remove }] of new Map([...before, ...lost])) {
    const [was, wanted, is] = [before, lost, current].map((one) => bytesOf(one.get(key)?.set))
    if (wanted === was || wanted === is) continue
    const set = lost.get(key)?.set
    const text = set === undefined ? `the removal of ${name}` : name
    yield is === was
      ? { text, records: [set ?? remove] }
      : { text: `${text}: the cluster has another value, which stays` }
  }
}

/** The configs of a topic are listed under its live name, because an earlier restore may have renamed it. */
function* entriesOf(
  image: MetadataImage,
  live: MetadataImage,
  isShared: (id: TopicId) => boolean,
): Generator<Entry> {
  for (const { id, name } of image.topics.values())
    if (isShared(id))
      yield* configEntries(
        topicResource(live.topics.get(id)?.name ?? name),
        image.configs.get(topicResource(name)),
      )
  for (const [resource, configs] of [...image.configs.entries(), ...image.quotas.entries()])
    if (!resource.startsWith(topicResource(''))) yield* configEntries(resource, configs)
  for (const acl of image.acls.values())
    yield {
      name: `the ACL ${formatAcl(acl)}`,
      set: { type: 'access-control-entry', ...acl },
      remove: { type: 'remove-access-control-entry', ...acl },
    }
  for (const [name, credentials] of image.users.entries())
    for (const mechanism of scramMechanisms) {
      const credential = credentials[mechanism]
      if (credential === undefined) continue
      yield {
        name: `the ${mechanism} password of the user ${name}`,
        set: { type: 'user-scram-credential', name, mechanism, ...credential },
        remove: { type: 'remove-user-scram-credential', name, mechanism },
      }
    }
}

function* configEntries(
  resource: string,
  configs: Readonly<Record<string, string>> = {},
): Generator<Entry> {
  for (const [key, value] of Object.entries(configs))
    yield {
      name: `${key} of ${resource}`,
      set: { type: 'config', resource, key, value },
      remove: { type: 'config', resource, key },
    }
}

function bytesOf(record: MetadataRecord | undefined): string {
  return record === undefined ? '' : encodeRecord(record).join()
}
