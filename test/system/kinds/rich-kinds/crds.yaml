# Two invented CRDs. SigningKey has the shape of a certificate request, and TrafficPolicy has lists
# of objects nested eleven levels deep.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: signingkeys.keys.example.com }
spec:
  group: keys.example.com
  scope: Namespaced
  names: { kind: SigningKey, plural: signingkeys }
  versions:
    - name: v1alpha1
      storage: false
      schema: { openAPIV3Schema: { type: object, properties: { spec: { type: string } } } }
    - name: v1
      storage: true
      subresources: { status: {} }
      selectableFields: [{ jsonPath: .spec.authority.name }]
      additionalPrinterColumns:
        - { name: Expires, type: date, jsonPath: .status.notAfter }
        - { name: Age, type: date, jsonPath: .metadata.creationTimestamp }
      schema:
        openAPIV3Schema:
          type: object
          description: A key that an authority has signed. Keys are renewed before they expire.
          required: [spec]
          properties:
            apiVersion: { type: string }
            kind: { type: string }
            metadata: { type: object }
            spec:
              type: object
              required: [authority, vault_path]
              properties:
                authority:
                  type: object
                  required: [name]
                  properties:
                    name: { type: string }
                    kind: { type: string, enum: [Local, Remote], default: Local }
                    group: { type: string, default: internal }
                vault_path:
                  type: string
                  minLength: 1
                  maxLength: 253
                  x-kubernetes-validations: [{ rule: self == oldSelf }]
                comment: { type: string }
                hosts: { type: array, maxItems: 100, items: { type: string } }
                purposes:
                  type: array
                  maxItems: 8
                  items: { type: string, enum: [sign, encrypt, server auth] }
                material:
                  type: object
                  properties:
                    algorithm: { type: string, enum: [rsa, ed25519], default: ed25519 }
                    bits: { type: integer, format: int32, minimum: 256 }
                    seed: { type: string, format: byte }
                bundles:
                  type: object
                  maxProperties: 4
                  additionalProperties:
                    type: object
                    required: [enabled]
                    properties:
                      enabled: { type: boolean }
                      password:
                        type: object
                        properties: { secret: { type: string }, key: { type: string } }
                vendor: { x-kubernetes-preserve-unknown-fields: true }
            status:
              type: object
              properties:
                notAfter: { type: string, format: date-time }
                conditions:
                  type: array
                  maxItems: 8
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: { type: string }
                      status: { type: string, enum: ['True', 'False', Unknown] }
                      since: { type: string, format: date-time }
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: trafficpolicies.net.example.com }
spec:
  group: net.example.com
  scope: Namespaced
  names: { kind: TrafficPolicy, plural: trafficpolicies }
  versions:
    - name: v1
      storage: true
      selectableFields: [{ jsonPath: .spec.entry.name }]
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              type: object
              required: [entry]
              properties:
                entry:
                  type: object
                  required: [name]
                  properties:
                    name: { type: string, minLength: 1, maxLength: 63 }
                    namespace: { type: string, maxLength: 63 }
                    port: { x-kubernetes-int-or-string: true }
                rules:
                  type: array
                  maxItems: 16
                  default: [{ when: [{ path: { value: / } }] }]
                  x-kubernetes-validations:
                    - rule: self.all(rule, has(rule.when) || has(rule.targets))
                      message: a rule needs a condition or a target
                  items:
                    type: object
                    properties:
                      host: { type: string, maxLength: 253, pattern: '^[a-z.]+$' }
                      when:
                        type: array
                        maxItems: 8
                        items:
                          type: object
                          properties:
                            path:
                              type: object
                              properties:
                                match: { type: string, enum: [Exact, Prefix], default: Prefix }
                                value: { type: string, maxLength: 1024 }
                      targets:
                        type: array
                        minItems: 1
                        maxItems: 16
                        items:
                          type: object
                          required: [service]
                          properties:
                            service: { type: string, minLength: 1, maxLength: 253 }
                            weight: { type: integer, minimum: 0, maximum: 1000, default: 1 }
                            steps:
                              type: array
                              maxItems: 4
                              items:
                                type: object
                                properties:
                                  headers:
                                    type: object
                                    properties:
                                      set:
                                        type: array
                                        maxItems: 16
                                        items:
                                          type: object
                                          required: [name, value]
                                          properties:
                                            name: { type: string, pattern: '^[A-Za-z-]{1,64}$' }
                                            value: { type: string, maxLength: 4096 }
