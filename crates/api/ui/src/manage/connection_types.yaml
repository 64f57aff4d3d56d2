# The form for a new connection of each type: its usual settings, and the meaning of its secret.
# With `anonymous`, an empty login means `auth=none`.

http:
  anonymous: true
  secret: {title: Token or password, description: Leave it empty if the server needs none.}
  required: [url]
  settings:
    url: {title: URL, description: 'The start of all addresses, such as `https://crm.example/v2`.'}
    auth: {title: Kind of login, enum: [bearer, basic, header, query], description: 'Default: a bearer token.'}
    user: {description: Only for `basic`.}
    field: {title: Header or parameter, description: 'Only for `header` and `query`, such as `X-API-Key`.'}
email:
  anonymous: true
  secret: &password {title: Password, description: Leave it and the user empty if the server needs no login.}
  settings:
    smtp: {title: Server for sending, description: 'For example `smtp://mail.example:587`.'}
    imap: {title: Server for reading, description: 'For example `imaps://mail.example`. One of the two is enough.'}
    user: {}
sql:
  anonymous: true
  secret: *password
  required: [url]
  settings:
    url: {title: URL, description: 'For example `postgres://db.example/shop`.'}
    user: {}
sftp:
  secret: {title: Password or private key}
  required: [server, user]
  settings:
    server: {description: 'For example `sftp://files.example`.'}
    hostKey: {description: The public key of the server or its fingerprint.}
    user: {}
ftp:
  anonymous: true
  secret: *password
  required: [server]
  settings:
    server: {description: 'For example `ftp://files.example`.'}
    user: {}
llm:
  anonymous: true
  secret: {title: API key, description: Leave it empty if the server needs none.}
  required: [url, model]
  settings:
    url: {title: URL, description: 'The address of an API like that of OpenAI. It usually ends with `/v1`.'}
    model: {description: The name of the model at this server.}
slack:
  secret: {title: Bot token, description: 'Install an app with `chat:write` and `files:write`, and invite it to the channel.'}
  settings:
    url: &standIn {title: URL, description: Only for another server than the usual one.}
teams:
  secret: {title: URL of the webhook, description: 'In the Workflows of the channel, create a webhook that anyone may call.'}
telegram:
  secret: {title: Bot token, description: 'Create a bot with BotFather, and add it to the chat.'}
  settings:
    url: *standIn
google:
  secret: {title: Client secret or key file}
  settings:
    auth: {title: Kind of login, enum: [oauth, service-account], description: 'Default: `oauth`, with which you sign in afterwards.'}
    clientId: {description: 'For `oauth`: enable the Sheets, Drive and Gmail APIs, and create an OAuth client.'}
microsoft:
  secret: {title: Client secret}
  required: [clientId]
  settings:
    clientId: {description: Register an application in Entra ID. You sign in afterwards.}
    tenant: {description: The id of its directory.}
s3:
  secret: {title: Secret key}
  required: [user]
  settings:
    user: {title: Id of the access key}
    region: {description: 'Default: `us-east-1`.'}
    url: *standIn
