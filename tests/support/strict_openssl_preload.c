/* Makes OpenSSL refuse what a strict provider for FIPS may refuse (LD_PRELOAD): HMAC keys of less
 * than 112 bits, HMAC-SHA1 and X25519. With $REFUSE_CIPHERS it also refuses to encrypt. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

enum { key_bytes_min = 14, provider_library = 57, invalid_key_length = 105, set_groups_list = 92 };

struct Parameter { /* the start of OSSL_PARAM */
    const char* name;
    unsigned type;
    const char* text;
};

typedef int (*MacInit)(void*, const void*, size_t, const struct Parameter*);
typedef long (*Control)(void*, int, long, void*);
typedef int (*CipherInit)(void*, const void*, void*, const void*, const void*, int);

int EVP_MAC_init(void* context, const void* key, size_t size, const struct Parameter* first) {
    const int names_digest = first && first->name && strcmp(first->name, "digest") == 0;
    if (names_digest && strcmp(first->text, "SHA1") == 0) return 0;
    if (!names_digest || size >= key_bytes_min)
        return ((MacInit)dlsym(RTLD_NEXT, "EVP_MAC_init"))(context, key, size, first);
    ((void (*)(void))dlsym(RTLD_NEXT, "ERR_new"))();
    ((void (*)(int, int, const char*, ...))dlsym(RTLD_NEXT, "ERR_set_error"))(
        provider_library, invalid_key_length, NULL);
    return 0;
}

long SSL_CTX_ctrl(void* context, int command, long number, void* text) {
    if (command == set_groups_list && strncmp(text, "X25519", strlen("X25519")) == 0) return 0;
    return ((Control)dlsym(RTLD_NEXT, "SSL_CTX_ctrl"))(context, command, number, text);
}

int EVP_CipherInit_ex(void* context, const void* cipher, void* engine, const void* key,
                      const void* nonce, int encrypts) {
    if (nonce && getenv("REFUSE_CIPHERS")) return 0;
    return ((CipherInit)dlsym(RTLD_NEXT, "EVP_CipherInit_ex"))(context, cipher, engine, key, nonce,
                                                               encrypts);
}
