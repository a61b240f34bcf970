#include "auth/root_keys.h"

#include <openssl/evp.h>

#include <algorithm>
#include <memory>

#include "base/bytes.h"
#include "base/openssl_error.h"
#include "base/text.h"
#include "broker/sealed.h"
#include "wire/signature.h"

namespace cmq::auth {
namespace {

constexpr std::size_t fingerprint_bytes = 16;
constexpr int gcm_tag_size = broker::sealed_tag_bytes;

std::string keyed_digest(std::string_view key, std::string_view purpose, std::string_view secret) {
    std::string head;
    Encoder(head).text(purpose);
    return std::string(HmacKey(key, Digest::sha256).mac({head, secret}));
}

const unsigned char* octets_of(std::string_view bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

/// One encryption or decryption. After OpenSSL has refused a step, the others do nothing.
class Gcm {
public:
    enum Direction : std::uint8_t { decrypt = 0, encrypt = 1 };

    Gcm(Direction direction, std::string_view key, std::string_view nonce,
        std::string_view purpose) {
        works_ = context_ && EVP_CipherInit_ex(context_.get(), EVP_aes_256_gcm(), nullptr,
                                               octets_of(key), octets_of(nonce), direction) == 1;
        update(nullptr, purpose);
    }

    std::string transform(std::string_view in) {
        std::string out(in.size(), '\0');
        update(reinterpret_cast<unsigned char*>(out.data()), in);
        return out;
    }

    Status status() const { return works_ ? Status{} : openssl_refuses("AES-256-GCM"); }

    Result<std::string> make_tag() {
        std::string tag(broker::sealed_tag_bytes, '\0');
        works_ = works_ && finish() && control(EVP_CTRL_GCM_GET_TAG, tag);
        CMQ_TRY(status());
        return tag;
    }

    bool has_tag(std::string tag) { return control(EVP_CTRL_GCM_SET_TAG, tag) && finish(); }

private:
    void update(unsigned char* out, std::string_view in) {
        if (in.empty() || !works_) return;
        int written = 0;
        const auto size = static_cast<int>(in.size());
        works_ = EVP_CipherUpdate(context_.get(), out, &written, octets_of(in), size) == 1;
    }
    bool control(int what, std::string& tag) {
        return EVP_CIPHER_CTX_ctrl(context_.get(), what, gcm_tag_size, tag.data()) == 1;
    }
    bool finish() {
        unsigned char rest = 0;  // GCM holds nothing back
        int written = 0;
        return EVP_CipherFinal_ex(context_.get(), &rest, &written) == 1;
    }

    std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> context_{EVP_CIPHER_CTX_new(),
                                                                        EVP_CIPHER_CTX_free};
    bool works_ = false;
};

}  // namespace

Status check_can_seal() {
    const std::string key(root_key_bytes, 'k'), nonce(broker::sealed_nonce_bytes, 'n');
    CMQ_TRY(check_signing_key(key));
    Gcm cipher(Gcm::encrypt, key, nonce, "trial");
    cipher.transform("secret");
    CMQ_TRY(cipher.make_tag());
    return {};
}

std::string derive_key(std::string_view key, std::string_view purpose) {
    return keyed_digest(key, purpose, "cmq");
}

std::string root_key_id(std::string_view root_key) {
    return derive_key(root_key, "id").substr(0, broker::root_key_id_bytes);
}

RootKeys::RootKeys(const std::vector<std::string>& keys, std::string fingerprint_key)
    : fingerprint_key_(std::move(fingerprint_key)) {
    for (const auto& key : keys) {
        CMQ_CHECK(key.size() == root_key_bytes);
        keys_.push_back({root_key_id(key), derive_key(key, "cipher"), derive_key(key, "nonce")});
    }
    if (fingerprint_key_.empty() && !keys.empty())
        fingerprint_key_ = derive_key(keys.front(), "fingerprint");
}

std::string RootKeys::seal(std::string_view secret, std::string_view purpose) const {
    CMQ_CHECK(!empty());
    const auto& key = keys_.front();
    const auto nonce =
        keyed_digest(key.nonce_key, purpose, secret).substr(0, broker::sealed_nonce_bytes);
    Gcm cipher(Gcm::encrypt, key.cipher_key, nonce, purpose);
    auto sealed = std::string(broker::sealed_marker) + key.id + nonce + cipher.transform(secret);
    const auto tag = cipher.make_tag();
    CMQ_CHECK(tag);  // See check_can_seal.
    return sealed + *tag;
}

Result<std::string> RootKeys::open(std::string_view sealed, std::string_view purpose) const {
    if (!broker::is_sealed(sealed)) return fail(Code::corrupt, "the secret is not encrypted");
    const auto id = broker::root_key_of(sealed);
    const auto key = std::ranges::find(keys_, id, &Derived::id);
    if (key == keys_.end())
        return fail(Code::not_found, "the secret is encrypted under root key " + hex_encode(id) +
                                         ", which this node does not have");
    Decoder in(sealed.substr(broker::sealed_marker.size() + id.size()));
    Gcm cipher(Gcm::decrypt, key->cipher_key, in.raw(broker::sealed_nonce_bytes), purpose);
    auto secret = cipher.transform(in.raw(in.left() - broker::sealed_tag_bytes));
    CMQ_TRY(cipher.status());
    if (cipher.has_tag(std::string(in.raw(broker::sealed_tag_bytes)))) return secret;
    return fail(Code::corrupt, "the encrypted secret was altered");
}

std::string RootKeys::fingerprint(std::string_view secret, std::string_view purpose) const {
    CMQ_CHECK(!empty());
    return keyed_digest(fingerprint_key_, purpose, secret).substr(0, fingerprint_bytes);
}

}  // namespace cmq::auth
