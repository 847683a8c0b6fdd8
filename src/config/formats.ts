/**
 * The formats of string settings and of list items. A setting declares its format, so a value that the code would
 * later fail to interpret is rejected where it is given.
 */
import { uuidPattern } from '../base/id.ts'
import { parseHostPort, parseListener } from '../base/listener-name.ts'
import { parseTopicPattern, topicNamePattern } from '../base/topic-pattern.ts'
import { readPrincipalRules } from '../protocol/core/certificate/principal-rules.ts'
import { readJaasCredentials } from '../protocol/core/security/jaas-config.ts'
import { scramMechanisms } from '../protocol/core/security/scram.ts'
import { type Format } from './define.ts'

const mechanisms = [...scramMechanisms, 'PLAIN', 'OAUTHBEARER']

/** The values of `security.exceptions`, apart from `none`. */
export const securityExceptions = [
  'anonymous-clients',
  'anonymous-nodes',
  'no-acls',
  'public-metrics',
  'plaintext-credentials',
  'shared-directories',
] as const

export const formats = {
  role: { expected: 'broker and controller', pattern: /^(broker|controller)$/ },
  listener: {
    expected: 'NAME://host:port',
    isValid: (text) => parseListener(text) !== undefined,
  },
  hostPort: { expected: 'host:port', isValid: (text) => parseHostPort(text) !== undefined },
  connectionOverride: {
    expected: 'HOST:COUNT, such as 10.0.0.5:100',
    pattern: /^(?:[\w.:-]+|\[[\w.:]+\])\s*:\s*\d{1,10}$/,
  },
  topicName: { expected: 'a topic name', pattern: topicNamePattern },
  uuid: { expected: 'an ID of 22 characters', pattern: uuidPattern },
  regex: {
    expected: 'a regular expression',
    regex: parseTopicPattern,
  },
  storeUrl: {
    expected: 's3://BUCKET, s3://BUCKET/PREFIX or file:///DIRECTORY',
    pattern: /^(?:s3:\/\/\w[\w.-]*(?:\/[^/@]+)*\/?|file:\/\/\/[^?#]*)$/,
  },
  storeEndpoint: {
    expected: 'https://HOST:PORT or http://HOST:PORT',
    pattern: /^https?:\/\/(?:\[[\w:.]+\]|[^\s/:@?#[\]]+)(?::\d{0,5})?(?:[/?#][^@]*)?$/,
  },
  jwksUrl: { expected: 'an https, http or file URL', pattern: /^(?:https?|file):\/\/./ },
  saslMechanism: {
    expected: mechanisms.join(', '),
    pattern: new RegExp(`^(${mechanisms.join('|')})$`),
  },
  securityException: {
    expected: `${securityExceptions.join(', ')}, or none`,
    pattern: new RegExp(`^(${securityExceptions.join('|')}|none)$`),
  },
  jaas: {
    expected: 'a JAAS configuration that ends with username="admin" password="…";',
    isValid: (text) => readJaasCredentials(text) !== undefined,
  },
  // A malformed principal would match no user, and silently leave out a super user.
  superUsers: {
    expected: 'User:NAME entries separated by semicolons',
    pattern: /^(?:User:[^;]*)?(?:;\s*(?:User:[^;]*)?)*$/,
    isValid: (text) => !text.includes(',User:'),
  },
  tlsVersion: {
    expected: 'TLS versions such as TLSv1.2 and TLSv1.3',
    pattern: /^(TLSv1(\.[123])?|SSLv3|SSLv2Hello)$/,
  },
  principalRules: {
    expected:
      'a comma-separated list of DEFAULT and RULE:PATTERN/REPLACEMENT/ with an optional L or U suffix, where PATTERN is a JavaScript regular expression',
    pattern: /^[\s,]*(?:DEFAULT|RULE:|$)/,
    isValid: (text) => readPrincipalRules(text) !== undefined,
  },
} as const satisfies Readonly<Record<string, Format>>
