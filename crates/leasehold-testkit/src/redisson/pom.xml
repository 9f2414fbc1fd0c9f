<!-- Downloads Redisson and its dependencies. Maven resolves an extension by itself, whereas a dependency would need a
     plugin, which takes several times longer to download than the jars. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>leasehold</groupId>
  <artifactId>redisson-peer</artifactId>
  <version>0</version>
  <packaging>pom</packaging>
  <build>
    <extensions>
      <extension>
        <groupId>org.redisson</groupId>
        <artifactId>redisson</artifactId>
        <version>${redisson.version}</version>
      </extension>
    </extensions>
  </build>
</project>
