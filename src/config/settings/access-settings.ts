/** SASL authentication and authorization settings, under Kafka's keys. */
import { boolean, choice, int, list, secret, text } from '../define.ts'
import { formats } from '../formats.ts'

export const standardAuthorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

export const accessSettings = {
  'security.exceptions': list(
    'static',
    [],
    'Protections that this node goes without: anonymous-clients, anonymous-nodes, no-acls, public-metrics, plaintext-credentials, shared-directories, or none. A node that needs one does not start, and prints the value to set.',
    { format: formats.securityException },
  ),
  'sasl.enabled.mechanisms': list(
    'static',
    ['SCRAM-SHA-256', 'SCRAM-SHA-512'],
    'SASL mechanisms that clients may use: SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER. The prefix listener.name.NAME. overrides it for one listener.',
    { format: formats.saslMechanism, isRequired: true },
  ),
  'sasl.jaas.config': secret(
    'static',
    'Credentials with which this node authenticates to other nodes, in Kafka’s JAAS syntax: …ScramLoginModule required username="admin" password="…";',
    formats.jaas,
  ),
  'sasl.oauthbearer.jwks.endpoint.url': text(
    'static',
    '',
    'URL of the token issuer’s JSON Web Key Set: https://… or file://….',
    formats.jwksUrl,
  ),
  'sasl.oauthbearer.expected.audience': list(
    'static',
    [],
    'Accepted audiences (aud) of access tokens. OAUTHBEARER requires at least one.',
  ),
  'sasl.oauthbearer.expected.issuer': text(
    'static',
    '',
    'Required issuer (iss) of access tokens. If empty, the issuer is not checked.',
  ),
  'sasl.oauthbearer.sub.claim.name': text('static', 'sub', 'Token claim that holds the user name.'),
  'sasl.oauthbearer.clock.skew.seconds': int(
    'static',
    30,
    'Tolerated clock difference between the token issuer and this node, in seconds.',
  ),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': int(
    'static',
    3_600_000,
    'Interval at which the issuer’s keys are fetched again, in ms.',
  ),
  'connections.max.reauth.ms': int(
    'static',
    0,
    'Lifetime of a SASL session, in ms. A client must re-authenticate within it or is disconnected. 0 means the lifetime of the connection.',
  ),
  'authorizer.class.name': choice(
    'static',
    '',
    ['', standardAuthorizer],
    'Kafka’s StandardAuthorizer enforces ACLs. It is the default if clients authenticate, unless security.exceptions has no-acls.',
  ),
  'super.users': text(
    'static',
    '',
    'Principals that bypass ACLs, separated by semicolons: User:admin;User:operator. The user with which nodes authenticate to each other is always one.',
    formats.superUsers,
  ),
  'audit.log.topic': text(
    'static',
    '',
    'Topic that receives an audit record for every administrative change and every denied request. If empty, auditing is disabled.',
    formats.topicName,
  ),
  'allow.everyone.if.no.acl.found': boolean(
    'static',
    false,
    'Whether any user may access a resource that has no ACL.',
  ),
} as const
