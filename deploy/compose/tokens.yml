# Tokens of docker-compose.yml, for development: their texts are public. Make your own with
# `metad token create`; see docs/operations/security.md.
tokens:
  # The text is in prometheus-token beside this file. May read /metrics and nothing else.
  - {
      name: prometheus,
      role: reader,
      namespaces: [none],
      sha256: 8ad379965999d227f59873be542050e900d1ed60830612893696c8606e7236ab,
    }
  # metad_development_token_of_an_operator_01
  - {
      name: developer,
      role: operator,
      sha256: 4887458dbe3264b6b68900d5a168837f52cd67a103ed67a79aab817f881b2fbc,
    }
