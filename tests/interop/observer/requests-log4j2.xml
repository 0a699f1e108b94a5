<?xml version="1.0" encoding="UTF-8"?>
<!-- Kafka writes each request to requests.log in its working directory. -->
<Configuration status="ERROR">
  <Appenders>
    <Console name="out" target="SYSTEM_OUT">
      <PatternLayout pattern="%d{ISO8601} %p %c{1}: %m%n"/>
    </Console>
    <File name="requests" fileName="requests.log">
      <PatternLayout pattern="%m%n"/>
    </File>
  </Appenders>
  <Loggers>
    <Logger name="kafka.request.logger" level="DEBUG" additivity="false">
      <AppenderRef ref="requests"/>
    </Logger>
    <Root level="WARN">
      <AppenderRef ref="out"/>
    </Root>
  </Loggers>
</Configuration>
