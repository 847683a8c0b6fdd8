/**
 * Guards of the schema registry. The subjects `orders-key` and `orders-value` belong to the topic `orders`: whoever may write
 * it may register its schemas. Any other subject is shared, such as a file that many schemas import: whoever may write some
 * topic may add to it, and only an operator may delete it or change its rules.
 */
import { type Refusal } from '../../api/error-code.ts'
import { type schemaApis, type SchemaText } from '../../api/schemas.ts'
import { type AskedOperation } from '../../security/acl.ts'
import { type Access } from '../authorizer.ts'
import { type Guard, needsCluster } from './guard.ts'

const operator = needsCluster('alter')

/** The topic to which a subject belongs. */
export function topicOfSubject(subject: string): string | undefined {
  return /^(.+)-(key|value)$/.exec(subject)?.[1]
}

/** A right on the subject's topic; `ofShared` decides about the other subjects, and about all. */
function needs(
  operation: AskedOperation,
  ofShared: (access: Access) => Refusal | undefined,
): (access: Access, request: { readonly subject?: string }) => Refusal | undefined {
  return (access, { subject = '' }) => {
    const name = topicOfSubject(subject)
    return name === undefined
      ? ofShared(access)
      : access.refusal(operation, { type: 'topic', name })
  }
}

/** Records travel to other topics with their ids, dead letters for example: so an id can be read by all who use a topic. */
function usesTopics(access: Access): Refusal | undefined {
  return access.maySome('describe', 'topic') ? undefined : needsCluster('describe')(access)
}

const sees = needs('describe', usesTopics)
const adds = needs('write', (access) =>
  access.maySome('write', 'topic') ? undefined : operator(access),
)

/** A reference reads the subject that it names, and keeps that version from being deleted. */
function seesReferences(
  access: Access,
  { schema }: { readonly schema: SchemaText },
): Refusal | undefined {
  return schema.references
    .map((reference) => sees(access, reference))
    .find((refusal) => refusal !== undefined)
}

/** `SCHEMA_IS_REFERENCED` names another subject, which only an operator is shown. */
const deleteSchemas: Guard<'delete-schemas'> = (access, request) => {
  const denial = needs('delete', operator)(access, request)
  if (denial !== undefined || operator(access) === undefined) return denial
  const message = `Another schema references this one and must be deleted first. A user with alter on the cluster gets its name in this error.`
  return {
    request,
    complete: (response) => response ?? { versions: [] },
    redact: (error) => (error.code === 'SCHEMA_IS_REFERENCED' ? { ...error, message } : error),
  }
}

export const schemaGuards: { readonly [A in keyof typeof schemaApis]: Guard<A> } = {
  // An id of one's own choice could use up the ids of everybody.
  'register-schema': (access, request) =>
    request.id === undefined
      ? (adds(access, request) ?? seesReferences(access, request))
      : operator(access),
  'look-up-schema': (access, request) => sees(access, request) ?? seesReferences(access, request),
  'check-schema': (access, request) => sees(access, request) ?? seesReferences(access, request),
  'get-schema': usesTopics,
  'list-schemas': (access, request) =>
    sees(access, request) ?? {
      request,
      complete: (response) => {
        const seesShared = usesTopics(access) === undefined
        const isSeen = (one: { readonly subject: string }): boolean =>
          topicOfSubject(one.subject) === undefined ? seesShared : sees(access, one) === undefined
        return { versions: (response?.versions ?? []).filter(isSeen) }
      },
    },
  'delete-schemas': deleteSchemas,
  'describe-schema-registry': (access, request) =>
    sees(access, request) ?? {
      request,
      // The findings name subjects.
      complete: (response) => ({
        own: {},
        inForce: {},
        subjectCount: 0,
        schemaCount: 0,
        ...response,
        findings: operator(access) === undefined ? (response?.findings ?? []) : [],
      }),
    },
  'configure-schemas': needs('alter-configs', operator),
  'take-over-schemas': operator,
}
