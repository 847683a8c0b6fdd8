/** Rejects unknown options of admin calls. Destructive calls are not listed here, because they use `checkSelector`. */
import { callOptionNames } from '../ignored-arguments.ts'
import { rejectUnknown } from '../option-checks.ts'
import { type Admin } from './admin.ts'

/** The index of a method's options argument, and its option names besides `signal` and `timeoutMs`. */
type Signature = readonly [index: number, ...names: string[]]

/** By the path of the method, such as `acls.list`. */
export type Signatures = Readonly<Record<string, Signature | undefined>>

const coreSignatures: Signatures = {
  listTopics: [0, 'internal'],
  describeTopic: [1],
  describeConfig: [1],
  describeClientQuotas: [0],
  describeFeatures: [0],
  describeCluster: [0, 'topics'],
  describeLogDirs: [1, 'topics'],
  describeQuorum: [0],
  explain: [1],
  listOffsets: [2, 'partitions', 'isolation', 'isByAge'],
  'acls.list': [1],
  'users.list': [0],
  'quotas.list': [0],
  'reassignments.list': [0],
  'transactions.list': [1, 'onUnresponsiveBroker'],
  'transactions.describe': [1],
  'groups.list': [0, 'onUnresponsiveBroker'],
  'groups.describe': [1],
  createTopic: [
    1,
    'partitions',
    'replicationFactor',
    'config',
    'assignments',
    'ifNotExists',
    'validateOnly',
  ],
  createPartitions: [2, 'force'],
  updateFeatures: [1, 'mayLower'],
  alterConfig: [2],
  moveReplica: [1],
  eraseDeletedRecords: [1],
  addVoter: [1, 'directoryId'],
  removeVoter: [1, 'directoryId'],
  electLeaders: [1, 'unclean', 'force'],
  'acls.add': [1],
  'users.set': [2, 'iterations'],
}

/**
 * Returns the admin client that applications use. Only their calls are checked: admin methods also call each other,
 * and pass their own options on.
 */
export function withOptionChecks(admin: Admin, ofFeatures: Signatures): Admin {
  return facadeOf(admin, '', { ...coreSignatures, ...ofFeatures })
}

function facadeOf<T extends object>(target: T, prefix: string, signatures: Signatures): T {
  const prototype = Reflect.getPrototypeOf(target) ?? {}
  const facade = Object.create(prototype) as T // every member is defined below
  for (const [name, part] of Object.entries(target) as [string, object][])
    Reflect.set(facade, name, facadeOf(part, `${name}.`, signatures))
  for (const name of Object.getOwnPropertyNames(prototype)) {
    if (name === 'constructor') continue
    const value = async (...args: readonly unknown[]): Promise<unknown> => {
      checkCall(prefix + name, signatures[prefix + name], args)
      const method = Reflect.get(target, name) as (...all: readonly unknown[]) => Promise<unknown>
      return method.apply(target, [...args])
    }
    Object.defineProperty(facade, name, { value, writable: true, configurable: true })
  }
  return facade
}

function checkCall(
  method: string,
  signature: Signature | undefined,
  args: readonly unknown[],
): void {
  if (signature === undefined) return
  const [index, ...names] = signature
  const options = args[index]
  if (typeof options !== 'object' || options === null) return
  rejectUnknown(method, options, [...names, ...callOptionNames])
}
