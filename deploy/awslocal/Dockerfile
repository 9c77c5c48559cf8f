# kmsd dev in place of LocalStack's container, with its init scripts. See docs/use/testing.md.
FROM amazon/aws-cli
COPY --from=kmsd /kmsd /opt/kmsd/
COPY awslocal run-init entrypoint /opt/kmsd/
ENV PATH=/opt/kmsd:$PATH KMSD_ROOT_ACCESS_KEY_ID=test KMSD_ROOT_SECRET_ACCESS_KEY=test
EXPOSE 4566/tcp
HEALTHCHECK --interval=2s --start-period=5m CMD ["test", "-e", "/tmp/initialized"]
ENTRYPOINT ["/opt/kmsd/entrypoint"]
