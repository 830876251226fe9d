FROM registry.example.org/metad:0.12.0
COPY rules.mjs /metad/
ENTRYPOINT ["node", "/metad/rules.mjs"]
CMD []
