/**
 * DescribeUserScramCredentials and AlterUserScramCredentials, which `kafka-configs.sh --entity-type users` uses to
 * manage SCRAM users. The plans of the two SASL requests are only fallbacks.
 */
import { type ItemError } from '../../../../core/api/error-code.ts'
import { type AlterUsersRequest } from '../../../../core/api/security.ts'
import { mechanismNumbers, nameOfCode } from '../../../../core/security/wire-codes.ts'
import { credentialOf } from '../../../../core/security/scram.ts'
import {
  alterUserScramCredentialsApi,
  describeUserScramCredentialsApi,
  saslAuthenticateApi,
  saslHandshakeApi,
} from '../../schemas/security.ts'
import { errorFields, kafkaApi, errorNumber } from '../plan.ts'

export const describeUserScramCredentials = kafkaApi(describeUserScramCredentialsApi, {
  needs: ['describe-users'],
  plan: ({ users }) => ({
    operation: 'describe-users',
    // As in Kafka, a null or empty list selects all users.
    request: users === null || users.length === 0 ? {} : { names: users.map(({ name }) => name) },
    next: (outcome) => {
      if (!outcome.ok) return { response: { ...errorFields(outcome), results: [] } }
      const distinct = new Map(outcome.value.users.map((user) => [user.name, user]))
      const results = [...distinct.values()].map(({ name, error, mechanisms }) => ({
        user: name,
        ...errorFields(error),
        credentialInfos: mechanisms.map(({ mechanism, iterations }) => ({
          mechanism: mechanismNumbers[mechanism],
          iterations,
        })),
      }))
      return { response: { ...errorFields(undefined), results } }
    },
  }),
})

type UserChange = AlterUsersRequest['changes'][number]

export const alterUserScramCredentials = kafkaApi(alterUserScramCredentialsApi, {
  needs: ['alter-users'],
  plan: ({ deletions, upsertions }, { digests }) => {
    const unsupportedUsers = new Set<string>()
    const changes = [
      ...deletions.map((deletion) => ({ ...deletion, credentialBy: undefined })),
      ...upsertions.map((upsertion) => ({ ...upsertion, credentialBy: upsertion })),
    ].flatMap(({ name, mechanism: number, credentialBy: salted }): readonly UserChange[] => {
      const mechanism = nameOfCode(mechanismNumbers, number)
      if (mechanism === undefined) {
        unsupportedUsers.add(name)
        return []
      }
      if (salted === undefined) return [{ name, mechanism }]
      return [{ name, mechanism, credential: credentialOf(digests, mechanism, salted) }]
    })
    const unsupported: ItemError = {
      code: 'UNSUPPORTED_SASL_MECHANISM',
      message: 'the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512',
    }
    const names = [...new Set([...deletions, ...upsertions].map(({ name }) => name))]
    return {
      operation: 'alter-users',
      request: { changes: changes.filter(({ name }) => !unsupportedUsers.has(name)) },
      next: (outcome) => ({
        response: {
          results: names.map((user) => {
            const results = outcome.ok
              ? outcome.value.users.find(({ name }) => name === user)?.error
              : outcome
            return { user, ...errorFields(unsupportedUsers.has(user) ? unsupported : results) }
          }),
        },
      }),
    }
  },
})

export const saslHandshake = kafkaApi(saslHandshakeApi, {
  needs: [],
  plan: () => ({ response: { errorCode: errorNumber('ILLEGAL_SASL_STATE'), mechanisms: [] } }),
})

/**
 * Fallbacks for SaslHandshake and SaslAuthenticate, which always return ILLEGAL_SASL_STATE. On a SASL listener the
 * connection handles these requests itself (`protocol/kafka/kafka-authenticator.ts`). These plans run only on other
 * listeners, or after the client has authenticated.
 */
export const saslAuthenticate = kafkaApi(saslAuthenticateApi, {
  needs: [],
  plan: () => ({
    response: {
      ...errorFields({
        code: 'ILLEGAL_SASL_STATE',
        message: 'this connection does not use SASL, or is already authenticated',
      }),
      authBytes: new Uint8Array(0),
    },
  }),
})
