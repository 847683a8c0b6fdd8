/** Describes and alters users' SCRAM credentials. The counterpart of Kafka's `ScramControlManager`. */
import { type ErrorCode } from '../../../../protocol/core/api/error-code.ts'
import {
  type AlterUsersRequest,
  type AlterUsersResponse,
  type DescribeUsersRequest,
  type DescribeUsersResponse,
  type UserDescription,
} from '../../../../protocol/core/api/security.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import {
  iterationsMax,
  iterationsMin,
  scramMechanisms,
} from '../../../../protocol/core/security/scram.ts'
import { fitsKafkaString, stringBytesMax } from '../../../../protocol/core/api/request-limits.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision } from '../decision.ts'

type UserChange = AlterUsersRequest['changes'][number]

export function decideDescribeUsers(
  { image }: ClusterView,
  { names }: DescribeUsersRequest,
): Decision<DescribeUsersResponse> {
  const requested = names ?? [...image.users.keys()].toSorted()
  const seen = new Set<string>()
  const repeated = new Set(requested.filter((name) => seen.size === seen.add(name).size))
  const users = requested.map((name): UserDescription => {
    const credentials = image.users.get(name)
    if (repeated.has(name))
      return failed(name, 'DUPLICATE_RESOURCE', `the request lists ${name} twice`)
    if (credentials === undefined)
      return failed(name, 'RESOURCE_NOT_FOUND', `there is no user ${name}`)
    const mechanisms = scramMechanisms.flatMap((mechanism) => {
      const credential = credentials[mechanism]
      return credential === undefined ? [] : { mechanism, iterations: credential.iterations }
    })
    return { name, mechanisms }
  })
  return decided([], { users })
}

/** Applies all changes of a user or none. */
export function decideAlterUsers(
  view: ClusterView,
  { changes }: AlterUsersRequest,
): Decision<AlterUsersResponse> {
  const records: MetadataRecord[] = []
  const byName = new Map<string, UserChange[]>()
  for (const change of changes) {
    byName.getOrInsert(change.name, []).push(change)
  }
  const users = Array.from(byName, ([name, userChanges]) => {
    let error: UserDescription['error']
    for (const change of userChanges) error ??= validateChange(view, change, userChanges)
    if (error !== undefined) return { name, error }
    for (const { mechanism, credential } of userChanges) {
      records.push(
        credential === undefined
          ? { type: 'remove-user-scram-credential', name, mechanism }
          : { type: 'user-scram-credential', name, mechanism, ...credential },
      )
    }
    return { name }
  })
  return decided(records, { users })
}

function validateChange(
  { image }: ClusterView,
  { name, mechanism, credential }: UserChange,
  userChanges: readonly UserChange[],
): UserDescription['error'] {
  // Earlier versions stored longer names, which can still be deleted.
  const isStorable = fitsKafkaString(name) && name.isWellFormed()
  if (name === '' || (credential !== undefined && !isStorable))
    return {
      code: 'UNACCEPTABLE_CREDENTIAL',
      message: `a user name must have 1 to ${stringBytesMax} bytes of UTF-8`,
    }
  if (credential === undefined && image.users.get(name)?.[mechanism] === undefined)
    return { code: 'RESOURCE_NOT_FOUND', message: `${name} has no ${mechanism} credential` }
  if (userChanges.filter((change) => change.mechanism === mechanism).length > 1)
    return {
      code: 'DUPLICATE_RESOURCE',
      message: `the request changes ${mechanism} of ${name} twice`,
    }
  if (credential === undefined) return undefined
  const { iterations } = credential
  if (iterations >= iterationsMin && iterations <= iterationsMax) return undefined
  return {
    code: 'UNACCEPTABLE_CREDENTIAL',
    message: `the iteration count must be from ${iterationsMin} to ${iterationsMax}, not ${iterations}`,
  }
}

function failed(name: string, code: ErrorCode, message: string): UserDescription {
  return { name, error: { code, message }, mechanisms: [] }
}
